# Node's version is in .ci/release/package.json and in the Dockerfile, and the gate fails until they agree. Combine the two pull requests.
# docs/internals/dependencies.md has the reason for each package that is held back.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    versioning-strategy: increase
    groups:
      packages:
        patterns: ["*"]
        update-types: [minor, patch]
    ignore:
      - dependency-name: lmdb
      - dependency-name: "@lmdb/*"
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  # The Node of the single executable.
  - package-ecosystem: npm
    directory: /.ci/release
    schedule:
      interval: weekly
    versioning-strategy: increase
    groups:
      node:
        patterns: ["node-linux-*"]
    ignore:
      - dependency-name: "node-linux-*"
        update-types: ["version-update:semver-major"]

  # The site's `satteri` must be the version that `@astrojs/markdown-satteri` uses, or the types of its plugins differ.
  - package-ecosystem: npm
    directory: /.ci/site
    schedule:
      interval: monthly
    versioning-strategy: increase
    groups:
      site:
        patterns: ["*"]

  - package-ecosystem: docker
    directory: /
    schedule:
      interval: weekly
    ignore:
      - dependency-name: library/node
        update-types: ["version-update:semver-major"]
      - dependency-name: etcd-development/etcd
        update-types: ["version-update:semver-major", "version-update:semver-minor"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
