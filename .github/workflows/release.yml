name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/gate.yml

  release:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # the GitHub release
      packages: write # the images and the chart
      id-token: write # keyless signing
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # A prerelease has the final version inside, so it gets a registry path of its own.
      - name: Check the tag, and choose the registry
        run: |
          version=$(node --print 'require("./package.json").version')
          registry="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
          if [ "$GITHUB_REF_NAME" = "v$version" ]; then
            printf 'REGISTRY=%s\nIS_PRERELEASE=false\n' "$registry" >>"$GITHUB_ENV"
          elif [[ $GITHUB_REF_NAME =~ ^"v$version"-([a-z0-9]+([.-][a-z0-9]+)*)$ ]]; then
            printf 'REGISTRY=%s\nIS_PRERELEASE=true\n' "$registry/prerelease/${BASH_REMATCH[1]}" >>"$GITHUB_ENV"
          else
            echo "the tag is $GITHUB_REF_NAME, but package.json needs v$version or a prerelease such as v$version-rc.1" >&2
            exit 1
          fi
      # It builds the tarball's etcdctl, and runs nfpm for the deb and the rpm.
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: azure/setup-helm@v5
      - uses: anchore/sbom-action/download-syft@v0
      - uses: sigstore/cosign-installer@v3
      - run: npm ci
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - run: npm run release -- --registry "$REGISTRY"
      - name: Sign the images, the chart and the checksums
        working-directory: .tmp/release
        run: |
          xargs cosign sign --yes <digests.txt
          cosign sign-blob --yes --bundle SHA256SUMS.bundle SHA256SUMS
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --prerelease="$IS_PRERELEASE" --verify-tag --generate-notes .tmp/release/*
