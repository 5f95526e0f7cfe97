// Rearranges the pages of a bbolt file, as lost writes and reused pages do. It shares no code with the salvage.

import assert from "node:assert/strict";

const pageBytes = 4096;

export class BoltEditor {
  bytes: Buffer;

  constructor(original: Buffer) {
    this.bytes = Buffer.from(original);
  }

  /** The committed list of buckets. */
  get list(): number {
    const isFirstNewer = this.bytes.readUInt32LE(64) > this.bytes.readUInt32LE(pageBytes + 64);
    return this.bytes.readUInt32LE((isFirstNewer ? 0 : pageBytes) + 32);
  }

  /** The pages that have their own number. */
  get pages(): number[] {
    const all = Array.from({ length: this.bytes.length / pageBytes - 2 }, (_, i) => i + 2);
    return all.filter((number) => this.page(number).readUInt32LE() === number);
  }

  page(number: number): Buffer {
    return this.bytes.subarray(number * pageBytes, (number + 1) * pageBytes);
  }

  /** Returns a page with its overflow pages. */
  run(number: number): Buffer {
    const count = 1 + this.page(number).readUInt32LE(12);
    return this.bytes.subarray(number * pageBytes, (number + count) * pageBytes);
  }

  rootOf(bucket: string, list = this.list): number {
    return this.#headerOf(bucket, list).readUInt32LE();
  }

  setRoot(bucket: string, list: number, root: number): void {
    this.#headerOf(bucket, list).writeUInt32LE(root);
  }

  /** Returns an empty list for a leaf. */
  childrenOf(number: number): number[] {
    const page = this.page(number);
    const count = page.readUInt16LE(8) === 1 ? page.readUInt16LE(10) : 0;
    return Array.from({ length: count }, (_, i) => page.readUInt32LE(16 + 16 * i + 8));
  }

  leavesOf(number: number): number[] {
    const children = this.childrenOf(number);
    return children.length === 0 ? [number] : children.flatMap((child) => this.leavesOf(child));
  }

  zero(...numbers: readonly number[]): void {
    for (const number of numbers) this.page(number).fill(0);
  }

  /** Gives a page other content, as if bbolt had written that there. */
  write(number: number, content: Buffer): void {
    this.page(number).set(Buffer.from(content));
    this.page(number).writeUInt32LE(number);
  }

  /** Adds a free page at the end of the file, and returns its number. */
  append(content: Buffer): number {
    const number = this.bytes.length / pageBytes;
    this.bytes = Buffer.concat([this.bytes, content]);
    this.page(number).writeUInt32LE(number);
    return number;
  }

  /** Zeroes all pages that the committed state does not use. */
  clearFreePages(): void {
    const below = (number: number): number[] => [number, ...this.childrenOf(number).flatMap(below)];
    const roots = [this.list, this.rootOf("key"), this.rootOf("lease")];
    const used = new Set(roots.flatMap(below));
    this.zero(...this.pages.filter((number) => !used.has(number)));
  }

  #headerOf(bucket: string, list: number): Buffer {
    const page = this.page(list);
    for (let element = 16; element < 16 + 16 * page.readUInt16LE(10); element += 16) {
      const start = element + page.readUInt32LE(element + 4);
      const end = start + page.readUInt32LE(element + 8);
      if (page.toString("latin1", start, end) === bucket) return page.subarray(end);
    }
    return assert.fail(`page ${list} lists no bucket ${bucket}`);
  }
}
