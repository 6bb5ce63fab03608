name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

jobs:
  run:
    name: ${{ matrix.parts }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # Together these are .ci/run, and at night .ci/run -full.
        parts: >-
          ${{ fromJSON(github.event_name == 'schedule'
          && '["format vet lint", "test", "promises", "install", "race", "checked", "portable oldest systems", "browser", "fuzz", "soak", "chaos"]'
          || '["format vet lint", "test", "promises", "install", "race"]') }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # released versions and pinned commits are read from the history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.work
          cache: false # one cache for all jobs would hold only the first job's builds
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
            .bin
          key: ${{ matrix.parts }}-${{ hashFiles('**/go.sum', '.ci/run', '.ci/servers') }}
      - run: sudo apt-get update -q && sudo apt-get install -qy redis-server redis-tools redis-sentinel prometheus-redis-exporter
      - run: .ci/run ${{ github.event_name == 'schedule' && '-full' || '' }} ${{ matrix.parts }}
