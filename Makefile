# Run `make` to list the targets. You need git, make and any Python 3; everything else is installed into .venv.

GIVEN_PYTHON := $(PYTHON)
PYTHON ?= python3
PYTHON_VERSION := $(shell cat .python-version)
# With the default shell, Make 3.81 of macOS starts simple commands itself, and ignores the PATH below.
SHELL := /usr/bin/env bash
export PATH := $(CURDIR)/.venv/bin:$(PATH)
export DVC_NO_ANALYTICS = 1
export DO_NOT_TRACK = 1
unexport PYTHONDONTWRITEBYTECODE  # without compiled files, each stage would compile its imports again

.DEFAULT_GOAL := help
.PHONY: help install demo demo-2k demo-street demo-edit demo-remove demo-portrait demo-face demo-person tables train-demo pretrained smoke smoke-real camvid test test-fast test-slow test-in-turn test-without-browser test-with-browser test-apps test-browser test-gpu-when-idle check-hashes test-all check format server test-detectron2 check-networks gpu-check release-hashes dvc-yaml params-yaml docs docs-pages

help:  ## list the targets
	@grep -E '^[a-z0-9-]+:.*##' Makefile | sed -E 's/:.*## /\t/' | expand -t 18

# Without TORCH, the builds of PyTorch that are in .venv stay.
INSTALLED_TORCH := $(if $(wildcard .venv/lib/*/site-packages/torch-*+cpu.dist-info),cpu,cuda)
# Other values in the environment are ignored: people export TORCH=2.1.0 for other packages.
TORCH := $(or $(filter cpu cuda,$(TORCH)),$(INSTALLED_TORCH))
TORCH_INDEX ?= https://download.pytorch.org/whl/cpu
ifneq ($(TORCH),cpu)
ifneq ($(TORCH),cuda)
$(error TORCH must be cpu or cuda, not "$(TORCH)")
endif
endif
# On macOS, the ordinary builds are those for the CPU.
WANTED_TORCH := $(if $(filter Darwin,$(shell uname)),cuda,$(TORCH))
ifneq ($(WANTED_TORCH),$(INSTALLED_TORCH))
.PHONY: .venv/installed
REINSTALL := --reinstall-package torch --reinstall-package torchvision  # uv would accept 2.0+cpu for ==2.0
endif

# DEVICE counts only on the command line, because other programs export that name, too.
ON_DEVICE := $(if $(filter command,$(origin DEVICE)),--device "$(DEVICE)")

# The pinned uv is preferred. Colab and a fresh Ubuntu lack ensurepip, which its installation needs.
INSTALL_UV = if test -x .venv/uv/bin/uv; then true; \
	elif "$(PYTHON)" -c "import ensurepip" 2>/dev/null; then \
	  "$(PYTHON)" -m venv .venv/uv && .venv/uv/bin/python -m pip install --quiet uv==0.14.1; \
	elif command -v uv >/dev/null; then mkdir -p .venv/uv/bin && ln -sf "$$(command -v uv)" .venv/uv/bin/uv; \
	else echo "error: $(PYTHON) cannot create environments: install uv, or run: sudo apt install python3-venv" >&2; exit 1; fi

CREATE = .venv/uv/bin/uv venv --quiet --allow-existing --python $(PYTHON_VERSION)
EARLIER_PYTHON := $(filter-out %/python$(PYTHON_VERSION),$(wildcard .venv/lib/python* .venv/bin/python3.*))
ifeq ($(WANTED_TORCH),cpu)
SYNC = .venv/uv/bin/uv pip sync .venv/requirements-cpu.txt \
	--find-links "$(TORCH_INDEX)/torch/" --find-links "$(TORCH_INDEX)/torchvision/"
else
SYNC = .venv/uv/bin/uv pip sync --require-hashes requirements.txt $(REINSTALL)
endif

install: .venv/installed  ## install Python and all packages into .venv; TORCH=cpu leaves out those for GPUs, TORCH=cuda adds them again

# uv downloads all packages before it changes any, and checks each hash that the list has.
.venv/installed: requirements.txt pyproject.toml .python-version
	@echo "installing Python $(PYTHON_VERSION) and the packages of requirements.txt into .venv (once; sizes: docs/guide/install.md)"
	@$(INSTALL_UV)
ifeq ($(WANTED_TORCH),cpu)
	@awk '/^[a-z]/ { skip = /^(nvidia-|cuda-|triton==)/ } \
		/^torch(vision)?==/ { skip = 1; $$1 = $$1 "+cpu"; sub(/\\$$/, ""); print } \
		!skip' requirements.txt > .venv/requirements-cpu.txt
endif
ifneq ($(EARLIER_PYTHON),)  # download into a scratch environment first, so that a failure leaves the old one working
	@$(CREATE) .venv/next && $(SYNC) --python .venv/next && rm -r .venv/next
endif
	@test -x .venv/bin/python$(PYTHON_VERSION) || $(CREATE) .venv
	@$(SYNC) --python .venv
	@rm -f $@  # if a later step fails, the next make tries again
	@.venv/uv/bin/uv pip install --quiet --python .venv --no-deps --editable .
	@rm -rf $(EARLIER_PYTHON)
	@vid2vid weights fetch --for sample-street
	@touch $@

demo: install  ## run the whole pipeline on rendered streets: reports/sample-street/index.html; DEVICE=cuda runs any demo on a GPU
	@vid2vid demo $(ON_DEVICE)

demo-2k: install  ## generate 2048x1024 video from labels, without training: reports/demo-2k/video.mp4
	@vid2vid demo-2k $(ON_DEVICE)

demo-street: install  ## make a highway from labels, at the size of its real video: reports/demo-street/index.html; VIDEO=FILE takes your copy
	@test -z "$(VIDEO)" || vid2vid weights add demo-street "$(VIDEO)"
	@vid2vid demo-street $(ON_DEVICE)

demo-edit: install  ## colour a grey video from three coloured frames, in minutes: reports/demo-edit/index.html
	@vid2vid demo-edit $(ON_DEVICE)

demo-remove: install  ## remove a walking woman from a video, with one mask: reports/demo-remove/index.html
	@vid2vid demo-remove $(ON_DEVICE)

demo-portrait: install  ## make a portrait, at the size of its real video, in minutes: reports/demo-portrait/index.html
	@vid2vid demo-portrait $(ON_DEVICE)

demo-face: install  ## learn a face from a real video, in minutes: reports/demo-face/index.html
	@vid2vid demo-face $(ON_DEVICE)

demo-person: install  ## learn a walking person from a real video, in minutes: reports/demo-person/index.html
	@vid2vid demo-person $(ON_DEVICE)

tables: install  ## compare vid2vid with other methods, as the paper does: make tables DATASET=NAME
	@test -n "$(DATASET)" || { echo "error: DATASET is missing: make tables DATASET=NAME"; exit 1; }
	@vid2vid run "$(DATASET)" --stage tables $(ON_DEVICE)

train-demo: install  ## like demo, but train from scratch, in ten minutes: reports/train-demo/index.html
	@vid2vid run train-demo $(ON_DEVICE)

pretrained: install  ## retrain the included models (pretrained/), in hours
	@for name in street street-live street-2k; do \
	  vid2vid run $$name && vid2vid export $$name reports/$$name.model \
	  && cp reports/$$name.model/generator.* pretrained/$$name/ || exit 1; \
	done

smoke: install  ## test the whole pipeline in a few minutes, with tiny networks
	@vid2vid run smoke $(ON_DEVICE)

smoke-real: install  ## preprocess a second of a real face and a real person with `dvc repro`, and check the maps
	@python -m tests.real_clips

camvid: install  ## run the whole pipeline on CamVid: make camvid DATA=FOLDER (with images/ and labels/)
	@test -n "$(DATA)" || { echo "error: DATA is missing: make camvid DATA=FOLDER (with images/ and labels/)"; exit 1; }
	@vid2vid run camvid --path "$(DATA)" $(ON_DEVICE)

check: install  ## run ruff, mypy and import-linter
	@status=0; for check in 'ruff check .' 'ruff format --check .' lint-imports 'python -m mypy'; do \
	  echo "$$check"; $$check || status=1; \
	done; exit $$status

test: install  ## run all checks and the fast tests
	@$(MAKE) --no-print-directory -j 2 check test-fast  # mypy uses only one core
	@python -m pipeline.engine.cache.release_hashes --remind

PYTEST := OMP_NUM_THREADS=1 OMP_WAIT_POLICY=PASSIVE PYTHON_CPU_COUNT=1 python -m pytest -q
SLOW := --durations 10 -n 2 --no-loadscope-reorder --max-worker-restart 0

test-fast: install  ## run only the fast tests
	$(PYTEST) -n 2 --dist worksteal -m "not slow and not browser and not server and not gpu"

test-slow: install  ## run the slow tests; PART=flows runs one part: see CONTRIBUTING.md
ifeq ($(PART),)
	@$(MAKE) --no-print-directory --keep-going -j 2 test-in-turn test-gpu-when-idle
else ifeq ($(PART),browser)
	@$(MAKE) --no-print-directory test-browser
else
	$(PYTEST) $(SLOW) --part=$(PART)
endif

test-in-turn:
	@$(MAKE) --no-print-directory --keep-going -j 1 test-without-browser test-with-browser

test-without-browser:
	$(PYTEST) $(SLOW) --part=flows --part=dvc --part=gpu --part=pipeline --part=releases \
	  --deselect tests/test_gpu_path.py::test_on_shapes

test-with-browser:  # the browser tests leave a core partly idle, which the application tests use
	@$(MAKE) --no-print-directory --keep-going -j 2 test-browser test-apps

test-apps:
	nice -n 5 env $(PYTEST) --durations 10 --part=apps

test-browser:  # not in parallel, because they measure how videos play
	python -m pytest -q --durations 10 --part=browser

test-gpu-when-idle:  # these tests do not depend on timing, so they can run at the lowest priority
	nice -n 19 env $(PYTEST) $(SLOW) --part=gpu -k test_on_shapes

check-hashes: install  ## fail if pipeline/runtime/released.csv is out of date
	@python -m pipeline.engine.cache.release_hashes --check

test-all: test docs test-slow check-hashes  ## run all checks and all tests, and build the manual

test-detectron2:  ## run the tests that need detectron2: make test-detectron2 PYTHON=/path/to/python
	OMP_NUM_THREADS=1 "$(PYTHON)" -m pytest -q -m detectron2

check-networks: $(if $(GIVEN_PYTHON),,install)  ## test the downloaded weights of FlowNet2, Mask R-CNN and others against known answers
	@$(or $(GIVEN_PYTHON),python) tests/missing_packages.py
	@$(or $(GIVEN_PYTHON),python) -m benchmarks.networks $(OPTIONS)

gpu-check: $(if $(GIVEN_PYTHON),,install)  ## test a GPU, and measure each recipe on it; NVIDIA=FOLDER also times that checkout of NVIDIA/vid2vid; PYTHON=python3 uses your own Python 3.14
	@$(or $(GIVEN_PYTHON),python) tests/missing_packages.py
	@$(or $(GIVEN_PYTHON),python) -m benchmarks.gpu_check $(if $(NVIDIA),--nvidia "$(NVIDIA)")

format: install  ## format the code and fix what ruff can fix
	ruff check --fix .
	ruff format .

release-hashes: install  ## after an edit of the code that changes no results: say so in pipeline/runtime/released.csv
	$(PYTEST) -n 2 tests/test_releases.py
	@python -m pipeline.engine.cache.release_hashes

dvc-yaml: install  ## write dvc.yaml and tables/dvc.yaml from the table of stages
	@python -m pipeline.project.stage_files

params-yaml: install  ## write the defaults at the top of params.yaml from the classes in pipeline/params/
	@python -m pipeline.params.defaults

# MkDocs has its own environment, which `make install` neither needs nor changes.
DOCS_VENV ?= .venv/docs

$(DOCS_VENV)/installed: pyproject.toml
	@$(INSTALL_UV)
	@$(CREATE) $(DOCS_VENV)
	@.venv/uv/bin/uv pip install --quiet --python $(DOCS_VENV)/bin/python --group docs
	@touch $@

docs: $(DOCS_VENV)/installed  ## build the manual, and fail on a broken link: site/index.html
	@$(DOCS_VENV)/bin/python -m mkdocs build
	@echo "To read and search it: python3 -m http.server -b 127.0.0.1 -d site, then open http://127.0.0.1:8000"

docs-pages: install  ## write the reference pages of the settings, stages and commands
	@python -m docs.settings_table
	@python -m docs.stages_table
	@python -m docs.cli_table

server: install  ## run the Prefect server, its UI and the deployments
	@vid2vid server
