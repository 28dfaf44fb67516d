# This workflow passes actionlint, but it has not run on GitHub.
name: test

on: [push, pull_request]

permissions:
  contents: read

env:
  # PLACEHOLDERS: set these to your copy of mockdriver, and to the full hash of a commit in it.
  MOCKDRIVER_REPOSITORY: YOUR-ORGANIZATION/mockdriver
  MOCKDRIVER_COMMIT: YOUR-COMMIT-HASH

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      # One checkout provides the Python package and the Go module, so their versions match.
      # A private repository also needs `token`.
      - uses: actions/checkout@v5
        with:
          repository: ${{ env.MOCKDRIVER_REPOSITORY }}
          ref: ${{ env.MOCKDRIVER_COMMIT }}
          path: .mockdriver
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: mamba-org/setup-micromamba@v3
      - run: pip install ./.mockdriver
      - run: go mod edit -replace example.com/mockdriver=./.mockdriver/go
      - run: make test
      - run: make explore
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: findings
          path: findings
          if-no-files-found: ignore
