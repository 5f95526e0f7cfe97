# Builds the manual as a site, which fails on a broken link. To publish it from main, select "GitHub Actions" as the
# source in the repository's Pages settings, and set the repository variable PUBLISH_SITE to true.
name: site

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: site-${{ github.ref }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      pages: read # the site's address
    outputs:
      is-published: ${{ steps.pages.outcome == 'success' }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
          cache-dependency-path: .ci/site/package-lock.json
      - id: pages
        if: vars.PUBLISH_SITE == 'true' && github.ref == 'refs/heads/main'
        uses: actions/configure-pages@v6
      - run: npm run site -- --build ${SITE_URL:+--url "$SITE_URL"}
        env:
          SITE_URL: ${{ steps.pages.outputs.base_url }}
      - if: steps.pages.outcome == 'success'
        uses: actions/upload-pages-artifact@v5
        with:
          path: .tmp/site

  publish:
    needs: build
    if: needs.build.outputs.is-published == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write # proves to Pages which workflow deploys
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
