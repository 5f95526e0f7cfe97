// Lists the bases that a salvage can try, in the order in which they are trusted, and builds them.

import { Base, type Cut, isProvenByChecksums } from "./base.ts";
import { ranks } from "./record-table.ts";
import { findRewind } from "./rewind.ts";
import type { Scans } from "./scans.ts";
import type { Source } from "./source.ts";
import type { Scan, Scanned, State } from "./state.ts";

/** Where a replay begins: before the state's newest revisions, at the end of its tree, or after all records in its file. */
const starts = ["rewound", "tree", "file"] as const;

/** Says how to build a base. */
export type Plan =
  | { readonly start: "wal"; readonly state?: undefined }
  | { readonly start: (typeof starts)[number]; readonly state: State };

/** Returns the plans, with those of one state together. */
export function plansOf({ wal, stores }: Source, newest: State | undefined): Plan[][] {
  const hasNewest = ({ states }: Source["stores"][number]) => Number(states[0] === newest);
  const states = stores
    .toSorted((a, b) => hasNewest(b) - hasNewest(a))
    .flatMap((store) => store.states.toSorted((a, b) => Number(b.isCommitted) - Number(a.isCommitted)));
  const ofStates = states.map((state) => starts.map((start): Plan => ({ state, start })));
  // The WAL's checksums form a chain, so they also detect stale blocks.
  return wal.isFromStart ? [[{ start: "wal" }], ...ofStates] : ofStates;
}

/** Returns the value of --base that selects the plan. */
export function idOf({ state, start }: Plan): string {
  return state === undefined ? "wal" : `${state.id}:${start}`;
}

export function nameOf({ state, start }: Plan): string {
  if (state === undefined) return "the WAL";
  return start === "rewound" ? `${state.name}, with its newest revisions from the WAL` : state.name;
}

/** Returns undefined if the plan does not apply to its state. The caller closes the base. */
export function baseOf(
  { state, start }: Plan & { readonly state: State },
  {
    source,
    scans,
    scratchDir,
  }: { readonly source: Source; readonly scans: Scans; readonly scratchDir: string },
): Base | undefined {
  const scan = scans.of(state);
  const { table } = scan;
  if (table.index === undefined && table.lastRevision(ranks.later) === 0 && !table.isComplete("meta"))
    return undefined;
  // An older state without an index may be that of an unfinished restore, which has the keys but no users.
  if (table.index === undefined && state !== scans.newest?.state && table.isComplete("meta"))
    return undefined;
  const options = { state, scan, source, scratchDir };
  if (start === "file") return new Base({ ...options, cut: undefined });
  if (start === "rewound" && isProvenByChecksums(state, table)) return undefined;
  const cut = start === "rewound" ? findRewind(scan, source, scratchDir) : cutAtTreeEnd(scan);
  return cut && new Base({ ...options, cut });
}

/** Returns undefined unless the file has records after the end of the state's tree. */
function cutAtTreeEnd({ table: { index }, bolt }: Scan & Scanned): Cut | undefined {
  if (index === undefined || bolt?.treeEnd === undefined || bolt.gaps.at(-1)?.last !== Infinity)
    return undefined;
  return { revision: bolt.treeEnd, index, isRewound: false, isAuthOff: false };
}
