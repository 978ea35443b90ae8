# Runs the same scripts as a developer does: .ci/run for each change, and the release check for each tag.
name: Tests

on:
  push:
    branches: [main]
    tags: ["*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests make namespaces, mounts and loop devices, and need orphaned processes to be reaped.
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install what the next steps need
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends bzip2 ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases from the history.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: github.ref_type != 'tag'
        run: .ci/run
      - if: github.ref_type == 'tag'
        run: tests/run.sh --release --strict
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs
          path: build/test-logs
