name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call: # before a release

permissions:
  contents: read

jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build the released commits
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run all
