// Chooses the member to restore from after quorum is lost. As in a Raft election, the log decides: the member with the highest
// last term, and then the highest last index, has every acknowledged entry that any remaining member has. The commit index is a
// weaker signal, because a member learns of commits later.
import type { LogPosition } from "./observation.ts";

export interface Candidate {
  readonly name: string;
  /** The commit index; undefined while neither the member nor its volume reports it. */
  readonly raftIndex: number | undefined;
  /** The last Raft log entry, with index 0 on an empty disk. Undefined if `raftIndex` is, and for a member with quorum. */
  readonly lastLog?: LogPosition | undefined;
  /** Whether the member has quorum, and so had every committed entry when it was probed. */
  readonly isCurrent: boolean;
  /** The member's PVC is being deleted. It cannot be the survivor, but its writes count. */
  readonly isLosingVolume?: boolean;
}

export interface Target {
  readonly member?: string;
  readonly acceptBehind?: string;
}

export type Choice =
  | { readonly ok: true; readonly member: string }
  /** No member was chosen. `isFinal` means that retrying later will not help. */
  | { readonly ok: false; readonly isFinal: boolean; readonly message: string };

/** Chooses the member to restore from, or validates the user's choice. `candidates` are the members that have a PVC. */
export function chooseSurvivor(target: Target, candidates: readonly Candidate[]): Choice {
  const lasting = candidates.filter(({ isLosingVolume }) => !isLosingVolume);
  const choice = chooseAmong(target, lasting);
  const chosen = lasting.find(({ name }) => choice.ok && name === choice.member);
  const ahead = chosen && candidates.find((one) => one.isLosingVolume && isBehind(chosen, one));
  if (chosen === undefined || ahead === undefined || target.acceptBehind === chosen.name) return choice;
  const message =
    `${chosen.name} may lack writes of ${ahead.name}, whose PVC is being deleted (${positionsOf(candidates)}). ` +
    `To accept the loss, set survivor.member and survivor.acceptBehind to ${chosen.name}`;
  return { ok: false, isFinal: false, message };
}

function chooseAmong({ member, acceptBehind }: Target, candidates: readonly Candidate[]): Choice {
  const best = mostUpToDateOf(candidates);
  if (member === undefined) return chooseAutomatically(best, candidates);
  const named = candidates.find(({ name }) => name === member);
  if (named === undefined) {
    return { ok: false, isFinal: true, message: `there is no member ${member} with a volume` };
  }
  if (best === undefined || named === best || acceptBehind === member) return { ok: true, member };
  const ahead = [best, ...candidates].find((one) => isBehind(named, one));
  if (ahead === undefined) return { ok: true, member };
  const isPositionKnown = named.raftIndex !== undefined;
  const how = isPositionKnown
    ? `is behind ${ahead.name}`
    : `does not report where its log ends, but ${ahead.name} does`;
  const message =
    `${member} ${how}, so writes would be lost (${positionsOf(candidates)}). Leave survivor.member out, ` +
    `or accept the loss with survivor.acceptBehind: ${member}`;
  return { ok: false, isFinal: isPositionKnown && !ahead.isCurrent, message };
}

/** Chooses the most up-to-date member. Fails if an unreadable volume could be further ahead; the user must then choose. */
function chooseAutomatically(best: Candidate | undefined, candidates: readonly Candidate[]): Choice {
  if (best === undefined) {
    const message =
      "no member responds, so it is unknown which one has the newest Raft log: set survivor.member " +
      "to the member to restore from";
    return { ok: false, isFinal: false, message };
  }
  const unknown = candidates.filter(({ raftIndex }) => raftIndex === undefined).map(({ name }) => name);
  if (best.isCurrent || unknown.length === 0) return { ok: true, member: best.name };
  const message =
    `neither ${unknown.join(" nor ")} nor its volume reports where its log ends (${positionsOf(candidates)}). ` +
    `To restore from the newest log that is known, set survivor.member: ${best.name}`;
  return { ok: false, isFinal: false, message };
}

function mostUpToDateOf(candidates: readonly Candidate[]): Candidate | undefined {
  const byIndex = (a: Candidate, b: Candidate) => indexOf(b) - indexOf(a);
  const responding = candidates.filter((one) => one.raftIndex !== undefined && one.lastLog?.index !== 0);
  const [current] = responding.filter(({ isCurrent }) => isCurrent).toSorted(byIndex);
  const byLog = (a: Candidate, b: Candidate) => termOf(b) - termOf(a) || byIndex(a, b);
  return current ?? responding.toSorted(byLog)[0];
}

/** Whether `other` has, or may have, entries that `one` lacks. */
function isBehind(one: Candidate, other: Candidate): boolean {
  if (other.raftIndex === undefined || one.isCurrent) return false;
  if (other.isCurrent || one.raftIndex === undefined) return true;
  return termOf(one) === termOf(other) ? indexOf(one) < indexOf(other) : termOf(one) < termOf(other);
}

function termOf({ lastLog }: Candidate): number {
  return lastLog?.term ?? 0;
}

/** Returns the highest index that the member is known to have. */
function indexOf({ lastLog, raftIndex = -1 }: Candidate): number {
  return lastLog?.index ?? raftIndex;
}

/** Describes the log position of each candidate, for messages. */
export function positionsOf(candidates: readonly Candidate[]): string {
  return candidates.map((one) => `${one.name}: ${positionOf(one)}`).join(", ");
}

function positionOf({ lastLog, raftIndex }: Candidate): string {
  if (raftIndex === undefined) return "no response";
  if (lastLog?.index === 0) return "an empty disk";
  if (lastLog !== undefined) return `log up to term ${lastLog.term}, index ${lastLog.index}`;
  return raftIndex === 0 ? "with a quorum" : `index ${raftIndex}, with a quorum`;
}
