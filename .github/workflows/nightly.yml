# Runs the full form of every suite in test/tiers/table.ts, one job for each.
name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - id: list
        run: echo "suites=$(node test/tiers/main.ts --tier nightly --list)" >>"$GITHUB_OUTPUT"

  suite:
    needs: list
    name: ${{ matrix.suite.name }}
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.suite.limitMinutes }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - if: contains(matrix.suite.needs, 'Go')
        uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - if: contains(matrix.suite.needs, 'micromamba')
        uses: mamba-org/setup-micromamba@v3
      - uses: actions/cache@v5
        with:
          path: ~/.cache/etcdlike-tools
          key: tools-${{ runner.arch }}-${{ matrix.suite.name }}-${{ hashFiles('**/go.sum', 'test/tools/*.ts') }}
          restore-keys: tools-${{ runner.arch }}-${{ matrix.suite.name }}-
      - run: npm ci
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" npm run test:release -- --tier nightly "$SUITE"
        env:
          SUITE: ${{ matrix.suite.name }}
      - if: always()
        run: sudo chown -R "$USER" . ~/.cache
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.suite.name }}
          path: .tmp/results
          include-hidden-files: true
