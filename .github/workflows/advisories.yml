# Fails when a dependency has an advisory, or when the pinned Node is not the newest of its major version.
name: advisories

on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm audit --package-lock-only
      - if: ${{ !cancelled() }}
        run: node test/tools/check-runtime.ts
