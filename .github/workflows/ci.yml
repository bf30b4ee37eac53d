# `test` is the same as .ci/run, with the parts side by side. `smoke` runs the pipeline through DVC.
name: CI
on: [push, pull_request]
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        target:
          - test docs check-hashes
          - test-slow PART=flows
          - test-slow PART=dvc
          - test-slow PART=pipeline
          - test-slow PART=apps
          - test-slow PART=releases
          - test-slow PART=gpu
          - test-slow PART=browser
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        id: python
        with:
          python-version-file: .python-version
      - name: Cache the installation
        uses: actions/cache@v6
        with:
          path: .venv
          key: venv-${{ runner.os }}-${{ steps.python.outputs.python-version }}-${{ hashFiles('requirements.txt', 'pyproject.toml', 'Makefile') }}
      - name: Cache the weights
        uses: actions/cache@v6
        with:
          path: |
            ~/.cache/vid2vid
            ~/.cache/huggingface
          key: weights-${{ matrix.target }}-${{ hashFiles('pipeline/weights/weights.csv') }}
          restore-keys: weights-${{ matrix.target }}-
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends ffmpeg git-lfs postgresql
      - run: make install TORCH=cpu
      - run: make --keep-going ${{ matrix.target }}
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: brew install ffmpeg git-lfs
      - run: make test
      - run: make smoke
  smoke:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    defaults:
      run:
        shell: bash # with pipefail
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Cache the weights
        uses: actions/cache@v6
        with:
          path: |
            ~/.cache/vid2vid
            ~/.cache/huggingface
          key: weights-smoke-${{ hashFiles('pipeline/weights/weights.csv') }}
      - name: Install
        run: |
          make install TORCH=cpu
          echo "$PWD/.venv/bin" >> "$GITHUB_PATH"
      - name: Run the pipeline
        run: dvc repro report@smoke
      - name: Check that a second run computes nothing
        # The stage `scan` only lists files, and always runs.
        run: |
          dvc repro report@smoke 2>&1 | tee "$RUNNER_TEMP/second-run.log"
          grep "^Stage 'report@smoke' didn't change" "$RUNNER_TEMP/second-run.log"
          test "$(grep '^Running stage' "$RUNNER_TEMP/second-run.log")" = "Running stage 'scan@smoke':"
      - name: Upload the report
        uses: actions/upload-artifact@v7
        with:
          name: smoke-report
          path: reports/smoke/
          if-no-files-found: error
      - name: Preprocess real clips
        run: make smoke-real
