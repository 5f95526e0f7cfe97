// `npm run docs` writes docs/reference from the descriptions in the source. Each page has a generator in this directory,
// and test/docs.test.ts fails when a page is stale or something on it has no description.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { referencePages } from "./reference.ts";

for (const [path, { text }] of await referencePages()) {
  writeFileSync(join(import.meta.dirname, "..", "..", path), text);
}
