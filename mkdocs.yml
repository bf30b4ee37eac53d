# `make docs` builds the manual into site/. Paths in `nav` start at the repository's root: see docs/site_hooks.py.
site_name: vid2vid pipeline
strict: true
hooks: [docs/site_hooks.py]

theme:
  name: material
  font: false # no requests to Google Fonts
  features: [content.code.copy, navigation.footer, navigation.sections, search.highlight, toc.integrate]

plugins: [search]
use_directory_urls: false # so that links also work without a web server; the search needs one

markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # GitHub's anchors

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Home: README.md
  - Get started:
      - docs/guide/install.md
      - docs/tutorial.md
      - docs/guide/own-data.md
      - docs/guide/tasks.md
  - Models:
      - docs/guide/training.md
      - docs/guide/evaluate.md
      - docs/guide/inference.md
      - docs/guide/simulator.md
      - docs/guide/reference-frame.md
      - docs/guide/custom-code.md
      - docs/guide/paper.md
      - docs/guide/export.md
  - Operations:
      - docs/guide/gpu-and-servers.md
      - docs/guide/projects.md
      - docs/guide/server.md
      - docs/guide/failures.md
  - Applications:
      - docs/guide/edits.md
      - docs/guide/places-and-people.md
  - Reference:
      - docs/reference/cli.md
      - docs/reference/all-settings.md
      - docs/reference/python.md
      - docs/reference/inputs.md
      - docs/reference/stages.md
      - docs/reference/runs.md
      - docs/reference/backends.md
      - docs/reference/model.md
      - docs/reference/scores.md
      - docs/reference/files.md
      - docs/reference/glossary.md
  - Project:
      - docs/results.md
      - docs/speed-and-cost.md
      - docs/support.md
      - docs/decisions.md
      - CONTRIBUTING.md
      - CHANGELOG.md
