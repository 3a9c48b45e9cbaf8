name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

env:
  VERSION: ${{ github.ref_name }}
  GH_TOKEN: ${{ github.token }}

jobs:
  test:
    uses: ./.github/workflows/nightly.yml

  # SQLite is C, so each platform is built on a machine of its own kind.
  build:
    needs: test # it pushes images
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, step: linux }
          - { runner: ubuntu-24.04-arm, step: linux }
          - { runner: macos-15, step: macos }
          - { runner: macos-15-intel, step: macos }
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - run: .ci/release ${{ matrix.step }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: dist/netsy*

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          path: dist
          merge-multiple: true
      - run: .ci/release publish
