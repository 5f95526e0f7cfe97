// Opens stores for tests, each in a separate directory, and removes them afterwards.

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { FatalError } from "../../../lib/fatal.ts";
import { eventually } from "../../../lib/testing/eventually.ts";
import { LmdbEngine } from "../engine.ts";
import { assertPagesAccounted } from "./page-accounts.ts";
import { walkStore } from "./walk.ts";

export function newMemberPath(): string {
  return mkdtempSync(join(tmpdir(), "etcdlike-store-"));
}

export function openEngine(
  memberPath: string,
  onFatal = (error: FatalError): void => assert.fail(error),
): LmdbEngine {
  return new LmdbEngine({ memberPath, onFatal });
}

export function closed(engine: LmdbEngine): Promise<void> {
  return new Promise((resolve) => engine.close(resolve));
}

/** Checks every page and record of the closed store, then removes it. Checks that only the live generation was left. */
export async function walkAndRemove(memberPath: string): Promise<void> {
  const live = readFileSync(`${memberPath}/CURRENT`, "utf8").trim();
  // The emptied directory of an obsolete generation is removed on another thread.
  await eventually("only the live generation is left", async () => {
    const stores = readdirSync(memberPath).filter((name) => name.startsWith("store-"));
    return stores.join() === live;
  });
  assertPagesAccounted(`${memberPath}/${live}/data.mdb`);
  await walkStore(`${memberPath}/${live}`);
  rmSync(memberPath, { recursive: true });
}
