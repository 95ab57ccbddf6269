name: Nightly

on:
  schedule:
    - cron: "17 18 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: Seed of a run to repeat (default random)

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        step: [user, properties, fuzz, faults, fsync, archive, frameworks, containers, cgroups, nas, lab, travel, release]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: golang:1.27-bookworm # see ci.yml
      options: --privileged --init --shm-size=2g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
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
      - if: matrix.step == 'frameworks' || matrix.step == 'containers' || matrix.step == 'lab' || matrix.step == 'travel'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Keep the lab's overlay mounts off the container's own overlay
        if: matrix.step == 'lab'
        run: echo "TMPDIR=$RUNNER_TEMP" >>"$GITHUB_ENV"
      - run: .ci/nightly "$STEP"
        env:
          STEP: ${{ matrix.step }}
          SEED: ${{ inputs.seed }}
      - name: Save failing inputs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failing-inputs-${{ matrix.step }}
          path: |
            **/testdata/fuzz
            **/testdata/rapid
          if-no-files-found: ignore
