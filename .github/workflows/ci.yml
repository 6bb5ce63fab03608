name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

env:
  TIER: ${{ github.event_name == 'schedule' && '-full' || '' }}

jobs:
  # Each part of .ci/run, and at night of .ci/run -full, is a job.
  list:
    runs-on: ubuntu-latest
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: .ci/run $TIER -list | jq -Rnr '"parts=\([inputs])"' >>"$GITHUB_OUTPUT"
        shell: bash

  run:
    name: ${{ matrix.part }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # released versions and pinned commits are read from the history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.work
          cache: false # one cache for all jobs would hold only the first job's builds
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
            ~/.cache/reside-tools
          key: ${{ matrix.part }}-${{ hashFiles('**/go.sum', '.ci/run', '.ci/servers', '.ci/platforms') }}
      - run: sudo apt-get update -q && sudo apt-get install -qy redis-server redis-tools redis-sentinel prometheus-redis-exporter
      - if: matrix.part == 'kubernetes' || matrix.part == 's3' || matrix.part == 'sqlite'
        uses: mamba-org/setup-micromamba@v2
      - run: .ci/run $TIER ${{ matrix.part }}

  native:
    name: ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: macos-latest, packages: work }
          - { os: ubuntu-24.04-arm, packages: work }
          - { os: windows-latest, packages: ./... } # tests of other modules send Unix signals
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.work
          cache-dependency-path: "**/go.sum"
      # Without CI, the tests that need a real Redis are skipped.
      - run: env -u CI go test -short -timeout 30m ${{ matrix.packages }}
        shell: bash
