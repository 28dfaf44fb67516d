# Copy this to .github/workflows in a sidecar's repository.
# It passes actionlint, but it has not run on GitHub. The step "Explore" has run on Debian 12.
name: mockdriver

on:
  pull_request:
  # Pull requests cannot read each other's caches, but they can read that of the default branch.
  push:
    branches: [main, master]

permissions:
  contents: read

env:
  COMPONENT: csi-resizer
  # PLACEHOLDERS: set these to your copy of mockdriver, and to the full hash of a commit in it.
  MOCKDRIVER_REPOSITORY: YOUR-ORGANIZATION/mockdriver
  MOCKDRIVER_COMMIT: YOUR-COMMIT-HASH

jobs:
  explore:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/checkout@v5
        with:
          repository: ${{ env.MOCKDRIVER_REPOSITORY }}
          ref: ${{ env.MOCKDRIVER_COMMIT }}
          path: .mockdriver
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v3
      # Kubernetes, the pinned sidecars and the API proxy.
      - uses: actions/cache@v5
        with:
          path: .mockdriver/.cache
          key: mockdriver-${{ runner.os }}-${{ runner.arch }}-${{ env.MOCKDRIVER_COMMIT }}
      - run: go build -o bin/ ./cmd/...
      - run: make -C .mockdriver environment-dev
      # make would turn every failure into the exit code 2, so this step runs Python itself.
      - name: Explore
        working-directory: .mockdriver
        run: |
          code=0
          MOCKDRIVER_E2E_PROGRAMS=../bin .venv/bin/python -m e2e.explore \
            --component="$COMPONENT" --source=.. --findings=../findings --fail-on-difference || code=$?
          case $code in
            0) ;;
            1) echo "::error::This change causes a finding" ;;
            3) echo "::warning::This build differs from the pinned one"; code=0 ;;
            *) echo "::error::The test could not run" ;;
          esac
          exit $code
      - if: always()
        uses: actions/upload-artifact@v6
        with:
          name: findings
          path: findings
          if-no-files-found: ignore
