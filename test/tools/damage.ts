// Corrupts a member's store, but not its WAL, as a bug or a bad disk would.

import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { EngineOperation } from "../../node/lib/backend.ts";
import { LmdbEngine } from "../../node/storage/lmdb/engine.ts";
import type { MemberKind } from "./member.ts";

export interface Damage {
  readonly original: string;
  /** The replacement, which must not be longer than `original`. */
  readonly damaged: string;
}

/** Throws when the store has no such value. */
export async function damageStore(
  { kind, dataDir }: { readonly kind: MemberKind; readonly dataDir: string },
  damage: Damage,
): Promise<void> {
  const memberPath = join(dataDir, "member");
  const count =
    kind === "etcd"
      ? damageFile(join(memberPath, "snap", "db"), damage)
      : await damageRecords(memberPath, damage);
  if (count === 0) throw new Error(`no value to damage below ${memberPath}`);
}

/** etcd's database file has no checksums for values, so the bytes are changed in place. */
function damageFile(path: string, damage: Damage): number {
  const bytes = readFileSync(path);
  const count = damageValues(bytes, damage);
  writeFileSync(path, bytes);
  return count;
}

/** Our store would detect changed bytes, so the wrong value is written with a valid checksum, as a bug would write it. */
async function damageRecords(memberPath: string, damage: Damage): Promise<number> {
  const engine = new LmdbEngine({
    memberPath,
    onFatal: (error) => {
      throw error;
    },
  });
  const damaged: EngineOperation[] = [];
  const cursor = engine.cursor("key", { start: new Uint8Array() });
  while (cursor.next()) {
    const value = Buffer.from(cursor.value);
    if (damageValues(value, damage) > 0) damaged.push({ bucket: "key", key: cursor.key, value });
  }
  cursor.close();
  await new Promise<void>((done) => engine.flush(damaged, done));
  await new Promise<void>((done) => engine.close(done));
  return damaged.length;
}

function damageValues(bytes: Buffer, { original, damaged }: Damage): number {
  let count = 0;
  for (let at = bytes.indexOf(original); at >= 0; at = bytes.indexOf(original, at)) {
    bytes.write(damaged, at);
    count++;
  }
  return count;
}

/** Returns the bytes with which the key index stores a short key. */
export function headPattern(key: string): string {
  return `${key}\0\x01`;
}

/** Zeroes each 4 KiB block that contains `pattern`, in place, so the member may be running. Returns the number of matches. */
export function zeroBlocksWith(path: string, pattern: string): number {
  const bytes = readFileSync(path);
  const file = openSync(path, "r+");
  let count = 0;
  for (let at = bytes.indexOf(pattern); at >= 0; at = bytes.indexOf(pattern, at + 1), count++)
    writeSync(file, new Uint8Array(4096), 0, 4096, at - (at % 4096));
  closeSync(file);
  return count;
}
