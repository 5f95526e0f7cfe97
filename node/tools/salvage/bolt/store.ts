// Lists the states of a bbolt file: those that its meta pages name, and those whose list of buckets is in a free page.

import { basename } from "node:path";
import { emptyBytes, equalBytes } from "../../../lib/bytes.ts";
import { fileKindOf, sniffBytes, wrongFormatText } from "../../../lib/file-kind.ts";
import { foundStatesMax, type State, type Store } from "../state.ts";
import type { WalScan } from "../wal/scan.ts";
import type { WalWrites } from "../wal/writes.ts";
import { type BucketList, readBucketList } from "./bucket-list.ts";
import { Catalog } from "./catalog.ts";
import type { BoltContext } from "./evidence.ts";
import { BoltFile } from "./file.ts";
import { BoltScan } from "./scan.ts";

export interface BoltStoreOptions {
  readonly wal: WalScan;
  readonly writes: WalWrites;
  readonly scratchDir: string;
}

export function openBoltStore(path: string, { wal, writes, scratchDir }: BoltStoreOptions): Store {
  const file = new BoltFile(path);
  const catalog = new Catalog(file, scratchDir);
  const read = (numbers: Iterable<number>) =>
    [...numbers].flatMap((number) => readBucketList(file, number) ?? []);
  const namedPages = new Set(file.metas.map(({ rootPage }) => rootPage));
  const committed = read(namedPages);
  const allFound = read(catalog.listPages.filter((number) => !namedPages.has(number)));
  const found = ofThisCluster(allFound, committed, wal).sort((a, b) => b.index - a.index);
  const lists = [...committed, ...found].sort((a, b) => b.index - a.index);
  const context = { file, catalog, lists, writes, scratchDir };
  const latest =
    file.metas.length === 2 ? committed.find(({ number }) => number === file.metas[0]?.rootPage) : undefined;
  const tried = new Set([...committed, ...found.slice(0, foundStatesMax), ...beforeLastCompaction(lists)]);
  const [first, ...others] = new Set([
    ...(latest ? [latest] : []),
    ...lists.filter((list) => tried.has(list)),
  ]);
  const stateOf = (list: BucketList | undefined) => ({
    ...boltState(path, list, context),
    name: list === first ? path : `the state with root page ${list?.number} of ${path}`,
    isLatest: latest !== undefined && list === latest,
    lastCommit:
      list === latest && latest !== undefined && lists.every(({ index }) => index <= latest.index)
        ? { isSoleTree: committed.every((other) => hasSameTree(other, latest)) }
        : undefined,
  });
  const close = () => {
    catalog.close();
    file.close();
  };
  return { states: [stateOf(first), ...others.map(stateOf)], close };
}

/** Throws an Error if the file begins like another format. A damaged store may begin with anything else. */
export function rejectOtherFormat(path: string): void {
  const file = new BoltFile(path);
  try {
    const kind = fileKindOf(file.read(0, sniffBytes));
    if (kind !== undefined && file.metas.length === 0)
      throw new Error(`${path} is ${wrongFormatText(kind, "etcd's db or a snapshot")}`);
  } finally {
    file.close();
  }
}

function boltState(
  path: string,
  list: BucketList | undefined,
  context: BoltContext,
): Omit<State, "name" | "isLatest"> {
  const meta = context.file.metas.find(({ rootPage }) => rootPage === list?.number);
  return {
    id: `${basename(path)}@${list?.number ?? 0}`,
    path,
    hasChecksums: false,
    isCommitted: meta !== undefined,
    transactionId: meta?.transactionId,
    index: list?.index,
    scan() {
      const { table, findings } = new BoltScan(context, list);
      return { table, bolt: findings };
    },
  };
}

function hasSameTree(one: BucketList, other: BucketList): boolean {
  return equalBytes(one.headers.get("key") ?? emptyBytes, other.headers.get("key") ?? emptyBytes);
}

/** A restore keeps the free pages of its snapshot, whose lists have the indexes and terms of another cluster. */
function ofThisCluster(
  found: readonly BucketList[],
  committed: readonly BucketList[],
  wal: WalScan,
): BucketList[] {
  const indexMax = Math.max(wal.lastIndex, ...committed.map(({ index }) => index));
  const fits = ({ index, term }: BucketList) =>
    index <= indexMax && (term === undefined || (wal.termAt(index) ?? term) === term);
  const fitting = found.filter(fits);
  return fitting.length + committed.length > 0 ? fitting : [...found];
}

/** Returns the newest list from before the last compaction, which may be intact although that compaction's pages are lost. */
function beforeLastCompaction(lists: readonly BucketList[]): BucketList[] {
  const lastCompaction = lists[0]?.scheduledCompaction ?? 0;
  return lists.filter(({ scheduledCompaction }) => scheduledCompaction < lastCompaction).slice(0, 1);
}
