// The member/origin file lets backups distinguish a restore of their cluster from an unrelated cluster with the same IDs. A
// restore writes it; otherwise the first request from an archiver, an upload or an undo creates it. The member does not use it.

import { randomBytes } from "node:crypto";
import type { Logger } from "../lib/log.ts";
import { readFile, writeFile } from "../lib/thread-pool.ts";
import { codecs } from "../wire/codecs.ts";
import type { Backup, Origin } from "../wire/rpc.ts";

/** Returns an origin with a new random directory ID. */
export function newOrigin(restoredFrom?: Backup): Origin {
  return { directory: randomBytes(16).toString("hex"), restoredFrom };
}

/** Writes member/origin, an etcdlikepb.Origin message. Rejects with the disk's error. */
export async function writeOrigin(memberDir: string, origin = newOrigin()): Promise<Origin> {
  await writeFile(`${memberDir}/origin`, codecs.Origin.encode(origin), { mode: 0o600, flush: true });
  return origin;
}

/** Reads member/origin. Resolves to undefined if it is missing or empty, and rejects if it is unreadable or invalid. */
export async function readOrigin(memberDir: string): Promise<Origin | undefined> {
  const bytes = await readFile(`${memberDir}/origin`).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
  // A crash or a full disk can leave an empty file.
  return bytes?.length ? codecs.Origin.decode(bytes) : undefined;
}

/** Returns a function that reads member/origin, or creates it if missing. On failure it resolves with undefined. */
export function originReader(memberDir: string, log: Logger): () => Promise<Origin | undefined> {
  const read = async (): Promise<Origin> => (await readOrigin(memberDir)) ?? writeOrigin(memberDir);
  let origin: Promise<Origin | undefined> | undefined;
  return () => {
    origin ??= read().catch((error: Error) => {
      log.warn("cannot read or create member/origin", { error: error.message });
      origin = undefined;
      return undefined;
    });
    return origin;
  };
}
