# macOS is supported for development only, so this job tries only what a developer uses first.
name: macos

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  smoke:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          check-latest: true
      - run: npm ci
      - name: npm start
        run: |
          npm start &
          curl --silent --fail --retry 60 --retry-delay 1 --retry-all-errors http://localhost:2379/health
          npx etcdlike put greeting hello
          npx etcdlike status
          kill $!
      - run: node test/install/smoke.mjs
