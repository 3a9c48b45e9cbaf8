# Runs make test-bucket on the repository's own bucket. See docs/install/bucket.md#test-your-bucket for the secrets.
name: bucket

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - name: make test-bucket
        env:
          TEST_BUCKET: ${{ secrets.TEST_BUCKET }}
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          AZURE_STORAGE_SAS_TOKEN: ${{ secrets.AZURE_STORAGE_SAS_TOKEN }}
          GOOGLE_KEY: ${{ secrets.GOOGLE_KEY }}
        run: |
          if [ -n "$GOOGLE_KEY" ]; then
            export GOOGLE_APPLICATION_CREDENTIALS=$RUNNER_TEMP/google.json
            printf '%s' "$GOOGLE_KEY" > "$GOOGLE_APPLICATION_CREDENTIALS"
          fi
          exec make --silent test-bucket BUCKET="$TEST_BUCKET" >> "$GITHUB_STEP_SUMMARY"
