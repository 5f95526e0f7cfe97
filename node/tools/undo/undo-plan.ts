// Stores the steps of an undo between the preview and the confirmation. They hold the old values and may not fit into
// memory, so they are kept in an unlinked file, which disappears with the process.

import { join } from "node:path";
import { type DiskFile, nodeDisk } from "../../storage/disk.ts";
import { decodeKeyValue, encodeKeyValue } from "../../wire/hot-kv.ts";
import type { Step } from "./undo.ts";

const actions = ["create", "change", "delete", "leaseGone"] as const;
/** The size of a step's header: 1 byte for the action, and 4 for the length of the KeyValue that follows. */
const headerBytes = 5;

export class UndoPlan {
  readonly counts: Record<Step["action"], number> = { create: 0, change: 0, delete: 0, leaseGone: 0 };
  readonly #file: DiskFile;
  #bytes = 0;

  constructor(directory: string) {
    const path = join(directory, "plan");
    this.#file = nodeDisk.create(path);
    nodeDisk.unlink(path);
  }

  add({ action, kv }: Step): void {
    const record = Buffer.concat([Buffer.alloc(headerBytes), encodeKeyValue(kv)]);
    record.writeUInt8(actions.indexOf(action), 0);
    record.writeUInt32LE(record.length - headerBytes, 1);
    nodeDisk.pwrite(this.#file, record, this.#bytes);
    this.#bytes += record.length;
    this.counts[action]++;
  }

  *steps(): Generator<Step> {
    const head = Buffer.alloc(headerBytes);
    for (let at = 0; at < this.#bytes;) {
      at += nodeDisk.pread(this.#file, head, at);
      const record = new Uint8Array(head.readUInt32LE(1));
      at += nodeDisk.pread(this.#file, record, at);
      yield { action: actions[head.readUInt8(0)] as Step["action"], kv: decodeKeyValue(record) };
    }
  }

  close(): void {
    nodeDisk.close(this.#file);
  }
}
