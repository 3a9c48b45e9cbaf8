name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.command }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        command:
          - .ci/run all
          - make test-etcd
          - make test-minio
          - make test-kubernetes KUBERNETES=1.34
          - make model
          - make simulate
          - make simulate-mutations
          - make fuzz
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build the released commits
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env env "PATH=$PATH" ${{ matrix.command }}
