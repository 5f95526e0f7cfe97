// Writes a stored snapshot without its compression and encryption, as `etcdctl snapshot save` would have written it.

import { createHash } from "node:crypto";
import { closeSync, fsyncSync, openSync, rmSync, writeFileSync } from "node:fs";
import { mebibyte } from "../../lib/memory-limit.ts";
import type { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { type SnapshotInput, withSnapshot } from "../datadir/open-snapshot.ts";

/** Creates the private file `out`, and returns whether it has a checksum. On failure, rejects and leaves no file. */
export function writePlainCopy(
  input: SnapshotInput,
  out: string,
): Promise<{ readonly hasChecksum: boolean }> {
  return withSnapshot(input, (file) => {
    if (file.hasDigest) file.verifyDigest();
    const descriptor = openSync(out, "wx", 0o600);
    try {
      copy(file, descriptor);
      fsyncSync(descriptor);
    } catch (error) {
      rmSync(out, { force: true });
      throw error;
    } finally {
      closeSync(descriptor);
    }
    return { hasChecksum: file.hasDigest };
  });
}

function copy(file: StoredSnapshot, descriptor: number): void {
  const sha = createHash("sha256");
  const block = new Uint8Array(mebibyte);
  for (let position = 0; position < file.bytes;) {
    const read = block.subarray(0, file.read(block, position));
    if (read.length === 0)
      throw new Error(`the snapshot ends at byte ${position}, expected ${file.bytes} bytes`);
    sha.update(read);
    writeFileSync(descriptor, read);
    position += read.length;
  }
  // A file that had no checksum gets none, because nothing shows that it is intact.
  if (file.hasDigest) writeFileSync(descriptor, sha.digest());
}
