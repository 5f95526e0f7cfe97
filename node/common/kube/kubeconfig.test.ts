import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { Arguments } from "../cli/flags.ts";
import { readKubeconfigs } from "./kubeconfig.ts";

test("a kubeconfig in UTF-16 is read, and one in Latin-1 is rejected", (t) => {
  const path = join(scratchDir(t), "config");
  const read = () => readKubeconfigs(new Arguments([], {}), { KUBECONFIG: path })[0]?.content;
  writeFileSync(path, "\ufeffcurrent-context: büro\r\n", "utf16le");
  assert.deepEqual(read(), { "current-context": "büro" });
  writeFileSync(path, "current-context: büro\n", "latin1");
  assert.throws(read, /cannot read the kubeconfig .*: line 1: the bytes are not valid UTF-8/);
});
