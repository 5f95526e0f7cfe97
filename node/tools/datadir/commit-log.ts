// Marks the entries after the commit index as committed, for a member whose cluster is lost for good. The lost leader
// may have acknowledged these entries, and nobody can tell any more. If one was never acknowledged, its client got no
// answer, so the write may take effect or not. The first change of the members ends this, because it could remove this
// very member.
import { type LogOptions, openLog, walOptions } from "../../storage/wal/open-log.ts";
import { Wal } from "../../storage/wal/wal.ts";

/** Returns how many entries became committed. No member may run on the data directory. Throws FatalError. */
export function commitLog(options: LogOptions): number {
  const {
    contents: { hardState, entries },
    position,
  } = openLog(options);
  const open = entries.filter(({ index }) => index > hardState.commit);
  const change = open.findIndex(({ type }) => type !== "EntryNormal");
  const count = change === -1 ? open.length : change;
  if (count === 0) return 0;
  const wal = new Wal(walOptions(options), position);
  wal.appendHardState({ ...hardState, commit: hardState.commit + count });
  wal.write();
  wal.sync();
  wal.close();
  return count;
}
