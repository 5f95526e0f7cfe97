import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { FileStore } from "../object-store/file-store.ts";
import { Archive } from "./archive.ts";
import { names } from "./format.ts";
import { findPoint } from "./points.ts";
import { withReplay } from "./replay.ts";

test("a replay says whether its missing base snapshot was deleted as retention does", async (t) => {
  const location = join(scratchDir(t), "archive");
  cpSync(join(import.meta.dirname, "testing", "format-1"), location, { recursive: true });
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
