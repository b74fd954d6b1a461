name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  step:
    name: ${{ matrix.step }}, ${{ matrix.bun }} Bun
    strategy:
      fail-fast: false
      matrix:
        step: [check, quick, test, long, process, package, tour, sdk, sim]
        bun: [pinned, latest]
        exclude:
          # This step compares lib/ with a new build, which depends on the version of the bundler.
          - step: package
            bun: latest
    uses: ./.github/workflows/step.yml
    with:
      step: ${{ matrix.step }}
      bun: ${{ matrix.bun }}
