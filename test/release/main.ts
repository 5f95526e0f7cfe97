// The release suite.
//
//   npm run test:release              every part that has no result yet for the files as they are
//   npm run test:release -- PART...   these parts, also when they have a result
//
// Parts run one at a time. The run ends with one table, and exits with 1 unless all of the chosen parts passed.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { toolCache } from "../tools/lock.ts";
import { parts } from "./parts.ts";
import { runParts } from "./runner.ts";
import { checkout } from "./version.ts";

/** Changes with every commit, edit and new file, so a result is never taken for that of other code. */
function checkoutKey(): string {
  const git = (...args: string[]) => execFileSync("git", args, { cwd: checkout, maxBuffer: 1 << 28 });
  const hash = createHash("sha256").update(git("rev-parse", "HEAD^{tree}"));
  hash.update(git("diff", "--binary", "HEAD"));
  const untracked = git("ls-files", "-z", "--others", "--exclude-standard").toString().split("\0");
  for (const file of untracked.filter(Boolean)) hash.update(file).update(readFileSync(join(checkout, file)));
  return hash.digest("hex").slice(0, 16);
}

const named = process.argv.slice(2);
const unknown = named.filter((name) => !parts.some((part) => part.name === name));
if (unknown.length > 0) {
  console.error(
    `unknown part ${unknown.join(", ")}; the parts are ${parts.map(({ name }) => name).join(", ")}`,
  );
  process.exit(2);
}
const hasPassed = await runParts(parts, {
  named,
  checkout,
  folder: join(toolCache, `release-${checkoutKey()}`),
  print: console.log,
});
process.exitCode = hasPassed ? 0 : 1;
