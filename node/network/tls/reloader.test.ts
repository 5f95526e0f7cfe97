// Tests how credentials follow their files, and recover from failed reads.

import assert from "node:assert/strict";
import fs, { readFileSync, renameSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { type TestContext, test } from "node:test";
import { silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { Credentials, type Side } from "./credentials.ts";
import { createHarness } from "./testing/harness.ts";
import { TestCa } from "./testing/test-ca.ts";

const cases = [
  ["server", "crlFile"],
  ...(["server", "client"] as const).flatMap((side) =>
    (["certFile", "keyFile", "trustedCaFile"] as const).map((file) => [side, file] as const),
  ),
] as const;

async function setUp(t: TestContext, side: Side, file: (typeof cases)[number][1]) {
  const harness = await createHarness(t);
  const settings = { ...harness.settings, crlFile: `${harness.dir}/revoked.crl` };
  await harness.ca.revoke(settings.crlFile, ["0a"]);
  const path = settings[file];
  utimesSync(path, 1, 1);
  const warnings: string[] = [];
  const warn = (_: string, fields?: { error?: unknown }) => warnings.push(String(fields?.error));
  const credentials = await Credentials.open(settings, side, { ...silentLogger, warn });
  /** Returns what a handshake would use. It is a new object after each load, and undefined if clients are rejected. */
  const use = async (): Promise<unknown> => {
    if (file !== "crlFile") return credentials.current();
    const revoked = await credentials.revoked();
    return revoked.ok ? revoked.serials : undefined;
  };
  return { harness, credentials, path, content: readFileSync(path), warnings, use };
}

/** Makes reads of `path` fail until the result is called. Permissions cannot do this, because tests may run as root. */
function failReads(t: TestContext, path: string, code: string): () => void {
  const read = fs.readFileSync;
  const mock = t.mock.method(fs, "readFileSync", (...args: Parameters<typeof read>) => {
    if (args[0] === path) throw Object.assign(new Error(code), { code, syscall: "open" });
    return read(...args);
  });
  const restore = (): void => {
    mock.mock.restore();
    syncBuiltinESMExports();
  };
  syncBuiltinESMExports();
  t.after(restore);
  return restore;
}

for (const [side, file] of cases) {
  test(`a ${side}'s ${file} is loaded again after each kind of failure, which is logged once`, async (t) => {
    const { path, content, warnings, use } = await setUp(t, side, file);
    const rewrite = (): void => {
      rmSync(path, { force: true });
      writeFileSync(path, content);
    };
    const faults: Readonly<Record<string, () => unknown>> = {
      EACCES: () => failReads(t, path, "EACCES"),
      EMFILE: () => failReads(t, path, "EMFILE"),
      missing: () => {},
      "symlink loop": () => symlinkSync(path, path),
      "half-written": () => writeFileSync(path, content.subarray(0, 100)),
    };
    for (const [name, start] of Object.entries(faults)) {
      const before = await use();
      rmSync(path);
      if (name.startsWith("E")) writeFileSync(path, `${content}\n${name}\n`);
      const end = (start() ?? rewrite) as () => void;
      for (let i = 0; i < 3; i++)
        assert.ok((await use()) === (file === "crlFile" ? undefined : before), name);
      assert.equal(warnings.splice(0).length, 1, name);
      end();
      const after = await use();
      assert.ok(after !== undefined && after !== before, `no recovery from: ${name}`);
      assert.ok((await use()) === after, name);
    }
  });

  test(`a ${side}'s ${file} is loaded after a rewrite with the same size and mtime, and after a symlink swap`, async (t) => {
    const { path, content, use } = await setUp(t, side, file);
    let before = await use();
    const { ctimeMs } = fs.statSync(path);
    await eventually(() => {
      writeFileSync(path, content);
      utimesSync(path, 1, 1);
      return fs.statSync(path).ctimeMs !== ctimeMs;
    });
    for (const target of [`${path}.1`, `${path}.2`, undefined]) {
      const after = await use();
      assert.ok(after !== undefined && after !== before);
      if (target === undefined) break;
      before = after;
      writeFileSync(target, content);
      utimesSync(target, 1, 1);
      symlinkSync(target, `${path}.link`);
      renameSync(`${path}.link`, path);
    }
  });
}

test("invalid content is parsed again once a minute, not for each handshake", async (t) => {
  const { path, use, credentials, warnings } = await setUp(t, "server", "crlFile");
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  writeFileSync(path, "no list");
  await use();
  const failure = await credentials.revoked();
  assert.ok((await credentials.revoked()) === failure);
  nowMs += 60_000;
  assert.ok((await credentials.revoked()) !== failure);
  assert.equal(warnings.length, 1);
});

test("an unusable key does not keep a removed CA trusted, and an unusable CA file does not block a renewal", async (t) => {
  const { harness, credentials, path } = await setUp(t, "server", "keyFile");
  const other = await TestCa.create(harness.dir, "other");
  writeFileSync(path, "no key");
  renameSync(other.caFile, harness.ca.caFile);
  const before = credentials.current();
  assert.equal(before.trusted[0]?.commonName, "other");
  writeFileSync(harness.ca.caFile, "no certificate");
  await harness.ca.issue({ name: "server" });
  assert.ok(credentials.current().context !== before.context);
  assert.ok(credentials.current().trusted === before.trusted);
});
