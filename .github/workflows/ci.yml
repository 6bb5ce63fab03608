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
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # .ci/promises compares with a released version
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.work
      - run: sudo apt-get update -q && sudo apt-get install -qy redis-server redis-tools redis-sentinel
      - run: .ci/run ${{ github.event_name == 'schedule' && '-full' || '' }}
        env:
          RESIDE_SEED: ${{ github.event_name == 'schedule' && '0' || '1' }} # new seeds every night
