// Finds out whether a salvaged member had peers, which may have acknowledged writes that it lacks.

import { idsOf } from "../../datadir/store-match.ts";
import type { Replay } from "../archive/restore/replay.ts";
import type { Base } from "./base.ts";
import type { WalScan } from "./wal/scan.ts";

/** False if the files show that the member was alone in its cluster at the end of its WAL. */
export function mayHavePeers(replay: Replay, wal: WalScan, base: Base | undefined): boolean {
  const hasMembers = base === undefined || (base.index !== undefined && base.table.isComplete("members"));
  const { snapshot, ownId } = wal;
  if (!hasMembers && snapshot?.confState !== undefined)
    for (const id of idsOf(snapshot.confState)) replay.memberIds.add(id);
  const knownIndex = hasMembers ? base?.index : snapshot?.index;
  for (const entry of wal.entriesAfter(knownIndex ?? 0)) replay.noteMembers(entry);
  const [first, second] = replay.memberIds;
  if (first === undefined) return !hasMembers;
  return second !== undefined || (ownId !== undefined && first !== ownId);
}
