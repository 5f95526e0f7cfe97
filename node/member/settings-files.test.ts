import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { type LogFields, silentLogger } from "../lib/log.ts";
import { eventually } from "../lib/testing/eventually.ts";
import { openSettingsFiles } from "./settings-files.ts";

function watched(t: TestContext, kind: "quotas" | "priority", text: string) {
  const dir = mkdtempSync(join(tmpdir(), "settings-test-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "file");
  writeFileSync(path, text);
  const [prefixQuotaFile, leaderPriorityFile] = kind === "quotas" ? [path, ""] : ["", path];
  const file =
    openSettingsFiles({ prefixQuotaFile, leaderPriorityFile, leaderPriority: 1 })[kind] ?? assert.fail();
  const warnings: unknown[] = [];
  let isReloaded = false;
  const warn = (_: string, fields?: LogFields) => warnings.push(fields?.["problem"] ?? fields?.["error"]);
  const stop = file.watch({ ...silentLogger, warn }, () => {
    isReloaded = true;
  });
  t.after(stop);
  /** Resolves to the warnings about the new content. */
  const write = async (next: string): Promise<string> => {
    warnings.length = 0;
    isReloaded = false;
    writeFileSync(path, next);
    await eventually(() => isReloaded || warnings.length > 0);
    return warnings.join("\n");
  };
  return { file, path, warnings, write };
}

const [a, b] = ["- {prefix: /a/, keys: 1}\n", "- prefix: /b/*/\n  bytes: 200MiB\n  keys: 5\n"];

describe("settings files", { concurrency: true }, () => {
  test("an emptied file lifts the quotas, as the operator expects, and the member names them", async (t) => {
    const { file, write } = watched(t, "quotas", a + b);
    assert.match(await write(""), /"\/a\/" no longer has its limit of 1 keys\n.*"\/b\/\*\/"/);
    assert.deepEqual([file.value, file.isValid], [[], true]);
  });

  test("a half-written file is reported with the limit that it lacks", async (t) => {
    const { write } = watched(t, "quotas", b + a);
    assert.equal(await write(a + b.replace("  keys: 5\n", "")), '"/b/*/" no longer has its limit of 5 keys');
  });

  test("a file that is cut off within a value is reported", async (t) => {
    const { write } = watched(t, "quotas", "- prefix: /b/\n  bytes: 200MiB\n");
    assert.match(await write("- prefix: /b/\n  bytes: 200"), /^line 2: .*cut off/);
  });

  test("reordered entries and changed limits cause no warning", async (t) => {
    assert.equal(await watched(t, "quotas", a + b).write(b + a.replace("1", "2")), "");
  });

  test("each new error is reported, and the previous quotas stay", async (t) => {
    const { file, write } = watched(t, "quotas", a);
    const { value } = file;
    assert.match(await write(a.replace("1", "one")), /"one"/);
    assert.match(await write(a.replace("1", "two")), /"two"/);
    assert.deepEqual([file.value, file.isValid], [value, false]);
  });

  test("a member that starts warns of an empty file, but not of an empty list", (t) => {
    assert.match(watched(t, "quotas", "").warnings.join(), /no quotas apply/);
    assert.deepEqual(watched(t, "quotas", "[]").warnings, []);
  });

  test("a file causes at most 20 warnings, and one that counts the rest", (t) => {
    const { warnings } = watched(t, "quotas", a + "---\nx\n".repeat(50));
    assert.deepEqual(warnings.slice(20), ["30 more problems are not shown"]);
  });

  test("a file that could not be read is applied when it can be, even with the same content", async (t) => {
    const { file, path, warnings, write } = watched(t, "priority", "7");
    rmSync(path);
    await eventually(() => warnings.length > 0);
    assert.deepEqual([file.value, file.isValid], [7, false]);
    assert.equal(await write("7"), "");
    assert.ok(file.isValid);
  });

  test("an emptied priority file is reported, and the flag applies", async (t) => {
    const { file, write } = watched(t, "priority", "\ufeff7\r\n");
    assert.equal(file.value, 7);
    assert.match(await write(""), /cut off/);
    assert.equal(file.value, 1);
  });
});
