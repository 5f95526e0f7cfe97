// Reads a stored snapshot without its compression and encryption, as `etcdctl snapshot save` would have written it.

import { createHash } from "node:crypto";
import { mebibyte } from "../../lib/memory-limit.ts";
import type { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";

/** Yields the file's blocks, which the receiver may keep, and then its checksum. */
export function* plainBlocksOf(file: StoredSnapshot): Generator<Uint8Array> {
  const sha = createHash("sha256");
  for (let position = 0; position < file.bytes;) {
    const block = Buffer.allocUnsafeSlow(mebibyte);
    const read = block.subarray(0, file.read(block, position));
    if (read.length === 0)
      throw new Error(`the snapshot ends at byte ${position}, expected ${file.bytes} bytes`);
    sha.update(read);
    yield read;
    position += read.length;
  }
  // A file that had no checksum gets none, because nothing shows that it is intact.
  if (file.hasDigest) yield sha.digest();
}
