name: gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/cache@v5
        with:
          path: ~/.cache/etcdlike-tools
          key: tools-${{ runner.arch }}-${{ hashFiles('test/tools/go/**', 'test/tools/toolchain.ts') }}
          restore-keys: tools-${{ runner.arch }}-
      - run: .ci/run
