// `npm run dist`: builds the files of a release that are installed on a host, and publishes nothing.
import { mkdirSync } from "node:fs";
import { packageVersion } from "../../test/release/version.ts";
import { buildHostFiles } from "./host-files.ts";
import { distOptionsOf, distUsage } from "./options.ts";
import { checkEmpty, checkTools, runProgram, writeChecksums } from "./release.ts";

runProgram("dist", (scratch) => {
  const options = distOptionsOf(process.argv.slice(2));
  if (options === undefined) return console.log(distUsage);
  const { kinds, out } = options;
  checkEmpty(out);
  if (kinds.some((kind) => kind !== "executable")) checkTools([["go", "version"]]);
  mkdirSync(out, { recursive: true });
  buildHostFiles({ ...options, version: packageVersion(), scratch }, kinds);
  for (const file of writeChecksums(out)) console.log(`${out}/${file}`);
});
