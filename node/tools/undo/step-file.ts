// Stores the steps of an undo between the preview and the confirmation. They hold the old values and may not fit into
// memory, so they are kept in an unlinked file, which disappears with the process.

import { createUnnamedFile } from "../../lib/files/scratch.ts";
import { type DiskFile, nodeDisk } from "../../storage/disk.ts";
import { decodeKeyValue, encodeKeyValue } from "../../wire/hot-kv.ts";
import { type Step, stepActions } from "./undo.ts";

/** The size of a step's header: 1 byte for the action, and 4 for the length of the KeyValue that follows. */
const headerBytes = 5;

export class StepFile {
  readonly #file: DiskFile;
  #bytes = 0;

  constructor(directory: string) {
    this.#file = createUnnamedFile(directory);
  }

  /** Returns the position of the step, for `stepAt`. */
  add({ action, kv }: Step): number {
    const position = this.#bytes;
    const record = Buffer.concat([Buffer.alloc(headerBytes), encodeKeyValue(kv)]);
    record.writeUInt8(stepActions.indexOf(action), 0);
    record.writeUInt32LE(record.length - headerBytes, 1);
    nodeDisk.pwrite(this.#file, record, this.#bytes);
    this.#bytes += record.length;
    return position;
  }

  stepAt(position: number): Step {
    return this.#read(position).step;
  }

  *steps(): Generator<Step> {
    for (let position = 0; position < this.#bytes;) {
      const { step, end } = this.#read(position);
      position = end;
      yield step;
    }
  }

  #read(position: number): { readonly step: Step; readonly end: number } {
    const head = Buffer.alloc(headerBytes);
    nodeDisk.pread(this.#file, head, position);
    const record = new Uint8Array(head.readUInt32LE(1));
    nodeDisk.pread(this.#file, record, position + headerBytes);
    const step = { action: stepActions[head.readUInt8(0)] as Step["action"], kv: decodeKeyValue(record) };
    return { step, end: position + headerBytes + record.length };
  }

  close(): void {
    nodeDisk.close(this.#file);
  }
}
