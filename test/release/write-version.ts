// Copies the version of package.json to the places that repeat it. `npm version` runs this.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkout, packageVersion, versionPlaces } from "./version.ts";

for (const { file, pattern } of versionPlaces) {
  const path = join(checkout, file);
  writeFileSync(path, readFileSync(path, "utf8").replace(pattern, packageVersion()));
}
