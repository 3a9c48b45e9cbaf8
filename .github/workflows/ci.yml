name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      long:
        description: Also run the long tests (testutil.Long).
        type: boolean

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      # Root may install packages, and make the namespaces that some tests run in.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run

  list:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "names=$(.ci/run list | jq -cnR '[inputs]')" >> "$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.name }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.list.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      STEP: ${{ matrix.name }}
      NETSY_TEST_ALL: ${{ inputs.long }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some tests build the released commits
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run "$STEP"
