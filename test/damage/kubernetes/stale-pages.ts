// Simulates a power cut on a disk that ignores flushes: some pages of the last commits keep an earlier content.
import type { Random } from "../../../node/lib/random.ts";
import { pick, sample } from "./choice.ts";
import type { EarlierCommit, Moment } from "./corpus.ts";
import { blockBytes, range } from "./files.ts";

export interface StaleOptions {
  readonly amount: "several" | "many";
  readonly meta: "new" | "old";
}

export interface Staleness {
  readonly details: string;
  /** The WAL begins before the oldest of the affected commits. */
  readonly isInWal: boolean;
  /** A compaction or defragmentation is among the affected commits, and has rewritten records that the WAL lacks. */
  readonly hasRewrite: boolean;
}

/** Modifies `store`, which is a copy of the moment's store. */
export function makeStale(store: Buffer, moment: Moment, random: Random, options: StaleOptions): Staleness {
  const commits = moment.earlier.slice(random.below(moment.earlier.length));
  // The state after this commit has reached the disk completely.
  const base = commits[0] as EarlierCommit;
  const blocksPerPage = moment.layout.pageBytes / blockBytes;
  const pageOf = (block: number) => Math.floor(block / blocksPerPage);
  const revert = (page: number, { blocks }: EarlierCommit) => {
    for (const block of range(page * blocksPerPage, (page + 1) * blocksPerPage))
      blocks.get(block)?.copy(store, block * blockBytes);
  };
  const pagesOf = ({ blocks }: EarlierCommit) => new Set([...blocks.keys()].map(pageOf));
  const versions = commits.map((commit) => ({ commit, pages: pagesOf(commit) }));
  const metaPages = moment.layout.blocks.meta.map(pageOf);
  const written = [...new Set(versions.flatMap(({ pages }) => [...pages]))].filter(
    (page) => !metaPages.includes(page),
  );
  const count = options.amount === "several" ? 2 + random.below(4) : shareOf(written.length, random);
  const stale = sample(random, written, count);
  for (const page of stale) {
    const differing = versions.filter(({ pages }) => pages.has(page));
    revert(page, pick(random, differing).commit);
  }
  const metaCommit = options.meta === "old" ? pick(random, commits) : undefined;
  if (metaCommit !== undefined) for (const page of metaPages) revert(page, metaCommit);
  return {
    details:
      `${stale.length} of the ${written.length} pages of the last ${base.age} commits are stale ` +
      `(${stale.slice(0, 12).join(" ")}), and the meta pages are ${metaCommit?.age ?? 0} commits old`,
    ...coverageOf(base, moment),
  };
}

/** Returns 30% to 90% of a count. */
function shareOf(count: number, random: Random): number {
  return Math.ceil((count * (30 + random.below(61))) / 100);
}

function coverageOf({ progress }: EarlierCommit, moment: Moment): Omit<Staleness, "details"> {
  const { appliedIndex, scheduledCompaction } = moment.layout.progress;
  return {
    isInWal: moment.walFirstIndex <= (progress?.appliedIndex ?? appliedIndex) + 1,
    hasRewrite: progress?.finishedCompaction !== scheduledCompaction,
  };
}
