// In-memory object storage, with the faults of real services.

import {
  type ArtifactStore,
  type Chunks,
  MissingArtifact,
  ReplacedError,
  type StoredFile,
} from "../../../node/tools/object-store/store.ts";

export interface File {
  readonly bytes: Uint8Array;
  readonly modifiedMs: number;
}

export interface Bucket {
  files: Map<string, File>;
  /** Whether a store can notice that `files` has been replaced, as after a mount. It cannot if the files were moved. */
  readonly isVolume: boolean;
  readonly trueMs: () => number;
  /** False if the bucket ignores If-None-Match. */
  readonly isExclusive: boolean;
  /** Files cannot be deleted or overwritten before they are this old. */
  readonly lockMs: number;
  /** Creating a file whose name matches this fails as if it existed. */
  falseConflicts?: RegExp | undefined;
  /** A write of a file whose name matches this is acknowledged, and stores nothing. */
  droppedWrites?: RegExp | undefined;
  /** A read of a file waits for the result. */
  onRead?: ((name: string) => Promise<void> | undefined) | undefined;
  /** The creation of a file waits for the result. */
  onCreate?: ((name: string) => Promise<void> | undefined) | undefined;
  listingCount?: number;
  readCount?: number;
  readonly onWrite?: (name: string, file: File) => void;
  readonly onRemove?: (name: string, file: File) => void;
}

/** `transmit` simulates the network for a request or response. It may take time, reject, or never settle. */
export class MemoryStore implements ArtifactStore {
  readonly #bucket: Bucket;
  readonly #name: string;
  readonly #transmit: (isChange: boolean) => Promise<void> | undefined;
  readonly #checkPin: () => void;

  constructor(
    bucket: Bucket,
    transmit: (isChange: boolean) => Promise<void> | undefined = () => undefined,
    name = "",
    checkPin = () => {},
  ) {
    this.#bucket = bucket;
    this.#transmit = transmit;
    this.#name = name;
    this.#checkPin = checkPin;
  }

  async exists(): Promise<boolean> {
    await this.#transmit(false);
    return this.#bucket.files.has(this.#name);
  }

  async write(pieces: Chunks): Promise<boolean> {
    const { isExclusive } = this.#bucket;
    if (!isExclusive && (await this.exists())) return false;
    const held: Uint8Array[] = [];
    for await (const piece of pieces) held.push(piece);
    if (this.#bucket.onCreate !== undefined) await this.#bucket.onCreate(this.#name);
    await this.#transmit(true);
    this.#checkPin();
    if (this.#bucket.falseConflicts?.test(this.#name)) return false;
    if (isExclusive && this.#bucket.files.has(this.#name)) return false;
    await this.#put(Buffer.concat(held));
    return true;
  }

  async replace(bytes: Uint8Array): Promise<void> {
    await this.#transmit(true);
    this.#checkPin();
    await this.#put(bytes);
  }

  async *read(): AsyncGenerator<Uint8Array> {
    await this.#transmit(false);
    this.#bucket.readCount = (this.#bucket.readCount ?? 0) + 1;
    if (this.#bucket.onRead !== undefined) await this.#bucket.onRead(this.#name);
    const file = this.#bucket.files.get(this.#name);
    if (file === undefined) throw new MissingArtifact(this.#name);
    yield file.bytes;
  }

  async remove(): Promise<void> {
    if (this.#name.endsWith("/")) return;
    await this.#transmit(true);
    this.#checkPin();
    const file = this.#unlocked();
    if (file !== undefined) this.#bucket.onRemove?.(this.#name, file);
    this.#bucket.files.delete(this.#name);
  }

  async *list(): AsyncGenerator<StoredFile> {
    await this.#transmit(false);
    this.#bucket.listingCount = (this.#bucket.listingCount ?? 0) + 1;
    const listed: StoredFile[] = [];
    for (const [name, { bytes, modifiedMs }] of this.#bucket.files) {
      if (name.startsWith(this.#name))
        listed.push({ name: name.slice(this.#name.length), sizeBytes: bytes.length, modifiedMs });
    }
    yield* listed;
  }

  async probe() {
    await this.#transmit(false);
    return { isExclusive: this.#bucket.isExclusive, modifiedMs: this.#bucket.trueMs() };
  }

  async modifiedMs(): Promise<number> {
    throw new Error("an archive reads times only from listings");
  }

  /** Writes are atomic, so there are never unfinished uploads. */
  async removeUnfinished(): Promise<void> {}

  extendedBy(suffix: string): MemoryStore {
    return new MemoryStore(this.#bucket, this.#transmit, this.#name + suffix, this.#checkPin);
  }

  async checkPin(): Promise<void> {
    this.#checkPin();
  }

  async pinned(onReplaced: () => void): Promise<MemoryStore> {
    const { files, isVolume } = this.#bucket;
    return new MemoryStore(this.#bucket, this.#transmit, this.#name, () => {
      if (!isVolume || this.#bucket.files === files) return;
      onReplaced();
      throw new ReplacedError("the location");
    });
  }

  #put(bytes: Uint8Array): Promise<void> | undefined {
    this.#unlocked();
    if (this.#bucket.droppedWrites?.test(this.#name)) return undefined;
    const file = { bytes, modifiedMs: this.#bucket.trueMs() };
    this.#bucket.onWrite?.(this.#name, file);
    this.#bucket.files.set(this.#name, file);
    return this.#transmit(true);
  }

  #unlocked(): File | undefined {
    const { files, trueMs, lockMs } = this.#bucket;
    const file = files.get(this.#name);
    if (file !== undefined && trueMs() < file.modifiedMs + lockMs) throw new Error(`${this.#name} is locked`);
    return file;
  }
}
