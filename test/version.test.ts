import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { checkout, packageVersion, releases, versionPlaces } from "./release/version.ts";

const version = packageVersion();

test("the member, the default member image, the charts and the documentation have the package's version", () => {
  for (const { file, pattern } of versionPlaces) {
    const found = new Set(readFileSync(join(checkout, file), "utf8").match(pattern));
    assert.deepEqual([...found], [version], `${file}: run "npm run version"`);
  }
});

test("the version is higher than every released version", () => {
  for (const release of releases) {
    const isAbove = version.localeCompare(release.version, "en", { numeric: true }) > 0;
    assert.ok(isAbove, `${release.version} was released as ${release.commit}: run "npm version minor"`);
  }
});
