# Runs one step of .ci/run. The other workflows call this one.
name: Step

on:
  workflow_call:
    inputs:
      step:
        type: string
        required: true
      bun:
        type: string
        default: pinned
      seed:
        type: string
        default: "1"
      scale:
        type: string
        default: medium

permissions:
  contents: read

jobs:
  run:
    # This release has Redis 7.0, with which the tests compare the commands.
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades run earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - name: Allow the user namespace in which the soak mounts its small disks
        if: inputs.step == 'soak'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ inputs.step }}
          EDB_BUN: ${{ inputs.bun }}
          EDB_SEED: ${{ inputs.seed }}
          EDB_SCALE: ${{ inputs.scale }}
