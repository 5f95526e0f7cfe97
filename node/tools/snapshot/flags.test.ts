import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Arguments } from "../../common/cli/flags.ts";
import { silentLogger } from "../../lib/log.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { identitiesOf, identityFlag, restoreFlags, restoreOptionsOf } from "./flags.ts";

const contextOf = (flag: string) => ({
  given: new Arguments([flag], { ...restoreFlags, ...identityFlag }),
  ...{ words: [], log: silentLogger, environment: {}, write: () => true },
});

test("a password and an age identity are read as PowerShell saves them, and a Latin-1 password is rejected", (t) => {
  const path = join(scratchDir(t), "file");
  const password = () => restoreOptionsOf(contextOf(`--root-password-file=${path}`)).rootPassword;
  writeFileSync(path, "\ufeff sésame \r\n", "utf16le");
  assert.equal(password(), " sésame ");
  writeFileSync(path, "sésame\n", "latin1");
  assert.throws(password, /file: line 1: the bytes are not valid UTF-8/);
  writeFileSync(path, "\ufeff# created\r\nAGE-SECRET-KEY-1A\r\n", "utf16le");
  assert.deepEqual(identitiesOf(contextOf(`--age-identity=${path}`)), ["AGE-SECRET-KEY-1A"]);
});
