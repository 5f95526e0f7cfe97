// Marks the entries after the commit index as committed, for a member whose cluster is permanently lost. The lost
// leader may have acknowledged these entries, and there is no way to tell. If an entry was never acknowledged, its
// client got no response, so either outcome is allowed. Committing stops at the first membership change, because that
// change could remove this member.
import { type LogOptions, openLog, walOptions } from "../../storage/wal/open-log.ts";
import { Wal } from "../../storage/wal/wal.ts";

/** Returns how many entries became committed. No member may run on the data directory. Throws FatalError. */
export function commitWalEntries(options: LogOptions): number {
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
