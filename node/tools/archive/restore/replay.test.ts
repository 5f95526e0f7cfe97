import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, rmSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { runInProcess } from "../../testing/run.ts";
import { Archive } from "../format/archive.ts";
import { names } from "../format/format.ts";
import { findPoint } from "../read/points.ts";
import { withReplay } from "./replay.ts";

test("a replay says whether its missing base snapshot was deleted as retention does", async (t) => {
  const location = join(scratchDir(t), "archive");
  cpSync(join(import.meta.dirname, "..", "testing", "format-1"), location, { recursive: true });
  const archive = new Archive(new FileStore(`${location}/`));
  const point = await findPoint(archive, { kind: "latest" });
  const replay = () =>
    withReplay(
      { archive, point, workspace: { directory: scratchDir(t), identities: [], onProgress() {} } },
      () => {},
    );
  rmSync(join(location, names.snapshot(1, point.base)));
  await assert.rejects(replay, /\.db\.zst is missing$/);
  rmSync(join(location, names.base(1, point.base)));
  await assert.rejects(replay, /is missing\. .* as retention does: run the command again$/);
});

test("a command removes the scratch directory that a killed one has left, and no other", async (t) => {
  const dir = scratchDir(t);
  const names = [
    "etcdlike-other",
    `etcdlike-scratch-${"0".repeat(16)}`,
    `etcdlike-scratch-${"1".repeat(16)}`,
  ];
  for (const name of names) mkdirSync(join(dir, name));
  for (const name of names.slice(0, 2)) utimesSync(join(dir, name), 1, 1);
  await runInProcess([
    "archive",
    "log",
    join(import.meta.dirname, "..", "testing", "format-1"),
    "--scratch-dir",
    dir,
  ]);
  assert.deepEqual(readdirSync(dir).sort(), [names[0], names[2]]);
});
