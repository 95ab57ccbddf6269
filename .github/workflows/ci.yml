name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # from the release workflow

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        step: [layout, test, race, kernels, faults, libraries, builds, demo]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      # The scripts install Debian packages. The fault tests create network namespaces and mount
      # disks, and --init reaps the processes that they orphan.
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size=2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # upgrade tests, apidiff and the linter use earlier releases
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow the user namespaces that Ubuntu restricts
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 >"$setting"; fi
      - name: Let the tests use the container's cgroup controllers
        run: |
          cd /sys/fs/cgroup && mkdir cvlab-node
          pids=$(cat cgroup.procs)
          for pid in $pids; do echo "$pid" >cvlab-node/cgroup.procs || true; done
          echo '+cpu +memory' >cgroup.subtree_control
      - if: matrix.step == 'builds' || matrix.step == 'libraries' # they install from conda-forge
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Keep the binaries of the releases
        if: matrix.step == 'test'
        uses: actions/cache@v4
        with:
          path: ~/.cache/cvlab-releases
          key: releases-${{ hashFiles('cmd/cvlab/otherversions_test.go') }}
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
