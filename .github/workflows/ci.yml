name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build the released commits
      - uses: ./.github/actions/setup
      # Root may install packages, and make the namespaces that some tests run in.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run
