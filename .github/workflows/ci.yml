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
        step: [check, quick, test, long, process, package, tour, sdk, sim, client, costs, compile]
        bun: [pinned, latest]
        exclude:
          # This step compares lib/ with a new build, which depends on the version of the bundler.
          - step: package
            bun: latest
    uses: ./.github/workflows/step.yml
    with:
      step: ${{ matrix.step }}
      bun: ${{ matrix.bun }}

  other-systems:
    name: quick, ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.system }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      # These are the commands of the README. .ci/run would install tools for Linux.
      - run: npx -y "bun@$(node -p 'require("./package.json").devDependencies.bun')" install --frozen-lockfile
      - run: npx bun test
