// Keeps new code from creating files without node/lib/files, which makes them private and removes the temporary ones.

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const root = join(import.meta.dirname, "..");

/** The other files that use the system's calls for creating files, each with the reason. */
const fileCreators: Readonly<Record<string, string>> = {
  "node/executable/addons.ts": "writes code to files without a name",
  "node/executable/main.ts": "writes to /proc",
  "node/lib/thread-pool.ts": "wraps `open` for the member's storage",
  "node/local/single-member.ts": "runs in the user's program, whose signals it must not handle",
  "node/member/drop-root.ts": "creates the empty data directory for another user",
  "node/network/tls/self-signed.ts": "creates the member's own key, with mode 0600",
  "node/observe/audit/line-file.ts": "only reads",
  "node/observe/audit/special-file.ts": "opens an existing pipe or device",
  "node/observe/fatal-exit.ts": "writes the termination log",
  "node/observe/log-output.ts": "reopens a standard stream",
  "node/observe/logger.ts": "appends to a log, which it creates with mode 0600",
  "node/observe/rotating-file.ts": "appends to a log, which it creates with mode 0600",
  "node/storage/async-disk.ts": "is the member's disk, with mode 0600",
  "node/storage/disk.ts": "is the member's disk, with mode 0600",
  "node/storage/etcd-lock.ts": "only reads",
  "node/storage/lmdb/async-unlink-disk.ts": "only reads",
  "node/storage/lmdb/mapping.ts": "creates LMDB's files, with mode 0600",
  "node/storage/lmdb/pages/read-ahead.ts": "only reads",
  "node/tools/datadir/commands.ts": "writes a result without data, possibly to the termination log",
  "node/tools/datadir/export-data-dir.ts": "fills a scratch directory through the member's disk",
  "node/tools/salvage/report/list.ts": "writes to the descriptor of a private file",
  "node/tools/salvage/scratch-tables.ts": "opens a private file",
  "node/tools/snapshot/digest.ts": "appends to an existing file",
  "node/tools/snapshot/result.ts": "writes a result without data, possibly to the termination log",
  "operator/api/generate.ts": "writes the CRDs",
};

const creatingName =
  /^(?:(?:open|mkdir|mkdtemp|mkdtempDisposable|writeFile|appendFile|copyFile|cp)(?:Sync)?|createWriteStream|promises|Utf8Stream)$/;

function canCreateFiles(path: string, text: string): boolean {
  const imports = [...text.matchAll(/^import (?!type )([^;]*) from "node:fs(?:\/promises)?";/gm)];
  const isCreating = (names: string) =>
    !names.startsWith("{") || names.split(/\W+/).some((name) => creatingName.test(name));
  if (imports.some(([, names = ""]) => isCreating(names)) || /import\("node:fs/.test(text)) return true;
  // The member's disk replaces an existing file, and SQLite creates one that everyone can read.
  return !/^node\/(storage|datadir)\//.test(path) && /[dD]isk\.create\(|new DatabaseSync\(/.test(text);
}

test("only node/lib/files and the listed files can create files", () => {
  const found = globSync("{node,operator}/**/*.ts", { cwd: root })
    .filter((path) => !/\.test\.ts$|\/testing\/|^node\/lib\/files\//.test(path))
    .filter((path) => canCreateFiles(path, readFileSync(join(root, path), "utf8")));
  assert.deepEqual(found.sort(), Object.keys(fileCreators).sort());
});

test("the check finds each way to create a file, and accepts reading", () => {
  const ways = [
    'import { readFileSync, writeFileSync as write } from "node:fs";',
    'import { mkdtemp } from "node:fs/promises";',
    'import * as fs from "node:fs";',
    'await import("node:fs")',
    "nodeDisk.create(path)",
  ];
  for (const text of ways) assert.ok(canCreateFiles("node/tools/new.ts", text), text);
  assert.ok(!canCreateFiles("node/tools/new.ts", 'import { createReadStream } from "node:fs";'));
});
