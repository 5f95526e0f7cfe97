// Git on Windows converts line endings by default, and a script whose first line ends with CRLF cannot be executed.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../node/lib/testing/scratch.ts";
import { checkout } from "./release/version.ts";

test("a checkout with core.autocrlf=true has the same bytes, and the image's entrypoint runs", (t) => {
  const dir = scratchDir(t);
  const entrypoint = "node/image/entrypoint.sh";
  const files = [entrypoint, "node/bin.mjs", ".ci/run", "README.md", "docs/images/console-keys.png"];
  execFileSync("git", ["-c", "core.autocrlf=true", "checkout-index", `--prefix=${dir}/`, ...files], {
    cwd: checkout,
  });
  const staged = (file: string) => execFileSync("git", ["cat-file", "blob", `:${file}`], { cwd: checkout });
  assert.deepEqual(
    files.filter((file) => !readFileSync(join(dir, file)).equals(staged(file))),
    [],
  );
  assert.equal(execFileSync(join(dir, entrypoint), ["echo", "ran"], { encoding: "utf8" }), "ran\n");
});
