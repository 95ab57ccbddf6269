# The standard linters, for what is new since the first release: see .ci/lint.
version: "2"
run:
  # These tests need a cvlab-kit checkout, ML frameworks or a memory controller, so CI only lints them.
  build-tags: [full, integration]
linters:
  default: standard
  exclusions:
    presets: [std-error-handling] # nobody can act on a failed Close of what was only read, or on a lost line on a terminal
