// The facts about an undamaged store file that the sweep needs to aim its damages and to check its corpus.

export type Role = "leaf" | "branch" | "root" | "bucket list" | "overflow" | "meta";

export interface Layout {
  readonly pageBytes: number;
  /** The number of blocks up to the highest page that was ever allocated. */
  readonly blockCount: number;
  /** The blocks of the committed state. "root" is the root of the bucket `key`. */
  readonly blocks: Readonly<Record<Role, readonly number[]>>;
  /** The pages of the leaves of the bucket `key`, in revision order. */
  readonly keyLeaves: readonly number[];
  readonly keyLevelCount: number;
  readonly progress: Progress;
}

/** The values of the bucket `meta`. */
export interface Progress {
  readonly appliedIndex: number;
  readonly scheduledCompaction: number;
  readonly finishedCompaction: number;
}

export function emptyBlocks(): Record<Role, number[]> {
  return { leaf: [], branch: [], root: [], "bucket list": [], overflow: [], meta: [] };
}

/** Each value begins with a big-endian integer. */
export function progressOf(meta: ReadonlyMap<string, Buffer>): Progress {
  const integer = (name: string) => Number(meta.get(name)?.readBigUInt64BE() ?? 0);
  return {
    appliedIndex: integer("consistent_index"),
    scheduledCompaction: integer("scheduledCompactRev"),
    finishedCompaction: integer("finishedCompactRev"),
  };
}

export function uint64At(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}
