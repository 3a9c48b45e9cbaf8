name: Set up
description: Installs Go and micromamba, which .ci/run needs. The script installs everything else.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        cache: false # the tests run as root, whose caches the action doesn't keep
    - uses: mamba-org/setup-micromamba@v2
