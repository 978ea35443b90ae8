# Runs the same scripts as a developer does: .ci/run for each change, the release and platform checks for each tag,
# and those and a soak every night. A tag that passes gets a draft release with all packages.
name: Tests

on:
  push:
    branches: [main]
    tags: ["*"]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }} # A push must not cancel the nightly run.
  cancel-in-progress: true

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        run: ${{ fromJSON(github.event_name == 'schedule' && '["release", "platforms", "soak"]' || github.ref_type == 'tag' && '["release", "platforms"]' || '["ci"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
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
      - if: github.ref_type == 'tag'
        run: deploy/release.sh check "$GITHUB_REF_NAME"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: matrix.run == 'ci'
        run: .ci/run
      - if: matrix.run == 'release' || matrix.run == 'platforms'
        run: tests/run.sh --${{ matrix.run }} --strict
      - if: matrix.run == 'soak'
        run: tests/run.sh --soak 120 --strict
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.run }}
          path: |
            build/test-logs
            build/jepsen
            build/fuzz/found
          overwrite: true

  build:
    if: github.ref_type == 'tag'
    needs: tests
    strategy:
      matrix:
        include:
          - {step: tarball, debian: 12} # Its glibc determines the oldest system that runs the tarball.
          - {step: debian, debian: 12}
          - {step: debian, debian: 13}
          - {step: clients, debian: 12}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: debian:${{ matrix.debian }}
    steps:
      - name: Install what the next steps need
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: deploy/release.sh ${{ matrix.step }} build/dist
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.step }}-${{ matrix.debian }}
          path: build/dist
          if-no-files-found: error
          overwrite: true

  # Only this job may write to the repository, so it builds and installs nothing.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: dist-*
          merge-multiple: true
          path: build/dist
      - run: deploy/release.sh draft "$GITHUB_REF_NAME" build/dist
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
