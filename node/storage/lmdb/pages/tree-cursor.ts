// The `Cursor` of an LMDB store, whether it is open (../reader.ts) or closed (file-reader.ts). It walks one bucket's
// tree, and verifies each value before it returns it.

import { assert } from "../../../lib/assert.ts";
import type { Bucket, Cursor, KeyRange } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { seedOf } from "../envelope.ts";
import type { BucketTree } from "./bucket-tree.ts";
import { valueOfNode } from "./node-value.ts";
import type { Page } from "./page.ts";
import type { TreeWalk } from "./tree-walk.ts";

/** Creates the errors that a cursor throws. */
export interface CursorErrors {
  /** Returns the error for a damaged record, which then passes through `ofRead` like any other. */
  ofRecord(bucket: Bucket, page: Page, node: number, problem: string): Error;
  /** Returns what the cursor throws when a read has failed with `error`. */
  ofRead(error: unknown): unknown;
}

export class TreeCursor implements Cursor {
  readonly #tree: BucketTree;
  readonly #seed: number;
  readonly #isLazy: boolean;
  readonly #errors: CursorErrors;
  readonly #walk: TreeWalk;
  #key: Uint8Array = emptyBytes;
  #value: Uint8Array | undefined = emptyBytes;

  constructor(tree: BucketTree, { start, end, reverse, isLazy }: KeyRange, errors: CursorErrors) {
    this.#tree = tree;
    this.#seed = seedOf(tree.bucket);
    this.#isLazy = isLazy === true;
    this.#errors = errors;
    try {
      this.#walk = tree.walk(start, end, reverse);
    } catch (error) {
      throw errors.ofRead(error);
    }
  }

  /** This runs for every record of a range. */
  next(): boolean {
    const walk = this.#walk;
    assert(walk.isCurrent, "a cursor was used after its reader was renewed");
    try {
      if (!walk.next()) return false;
      const { page, node } = walk;
      this.#value = this.#isLazy ? undefined : this.#valueAt(page, node);
      this.#key = page.key(node);
      return true;
    } catch (error) {
      throw this.#errors.ofRead(error);
    }
  }

  get key(): Uint8Array {
    return this.#key;
  }

  get value(): Uint8Array {
    try {
      return this.#value ?? this.#valueAt(this.#walk.page, this.#walk.node);
    } catch (error) {
      throw this.#errors.ofRead(error);
    }
  }

  close(): void {}

  #valueAt(page: Page, node: number): Uint8Array {
    const value = valueOfNode(this.#tree.file, this.#seed, page, node);
    if (typeof value !== "string") return value;
    throw this.#errors.ofRecord(this.#tree.bucket, page, node, value);
  }
}
