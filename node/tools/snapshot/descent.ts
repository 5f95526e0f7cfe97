// The evidence by which both snapshots and the archive tell which cluster descends from which. Manifests and ranges list
// their members as ID, or as ID:DIRECTORY if the ID of the data directory is known.

/** Shortens the ID of a data directory to the 64 bits that a lineage holds. */
export function lineageIdOf(directory: string): string {
  return directory.slice(0, 16);
}

/** Returns the IDs of the members' data directories, for a lineage. */
export function directoryIdsOf(members: readonly string[]): readonly string[] {
  return members.flatMap((member) => member.split(":")[1] ?? []).map(lineageIdOf);
}

/** Returns the entries that name a data directory. */
export function directoriesOf(members: readonly string[]): readonly string[] {
  return members.filter((member) => member.includes(":"));
}

/** Whether a member has different data directories in the two lists, which shows that its cluster was recreated. */
export function hasOtherDirectory(members: readonly string[], known: readonly string[]): boolean {
  return directoriesOf(members).some((member) => {
    const prefix = member.slice(0, member.indexOf(":") + 1);
    return !known.includes(member) && known.some((one) => one.startsWith(prefix));
  });
}

export interface LogState {
  readonly revision: number;
  /** The Raft index, if it is known. */
  readonly index?: number | undefined;
}

/** Each Raft entry adds at most one revision. A restore by etcdutl keeps the revision and resets the index. */
export function canFollow(later: LogState, earlier: LogState): boolean {
  const revisions = later.revision - earlier.revision;
  return revisions >= 0 && revisions <= (later.index ?? Infinity) - (earlier.index ?? -Infinity);
}
