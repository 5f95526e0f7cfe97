// Bugs that the simulator has to find. Each replaces a string in a source file of node/tools/archive at load time.

import type { Edit, Mutant } from "../seeded/runs.ts";

import { etcdMutants } from "./etcd/mutants.ts";

export const sourceDir = "node/tools/archive";

/** Every run has these edits, so that its few hundred segments fill several directories, and a small WAL takes several reads. */
export const commonEdits: readonly Edit[] = [
  {
    file: "format/format.ts",
    from: "segmentsPerFolder = 1_000",
    to: "segmentsPerFolder = 16",
  },
  { file: "etcd/wal-records.ts", from: "first: 16 * 1024, max: 1024 * 1024", to: "first: 256, max: 2_048" },
  { file: "etcd/wal-tail.ts", from: "checkpointSpacingBytes = 1 << 20", to: "checkpointSpacingBytes = 256" },
];

export const mutants: readonly Mutant[] = [
  {
    name: "the newest timeline is the latest state, whatever it descends from",
    ...{ breaks: "rule 1", file: "read/points.ts", from: "tips.length < 2", to: "true" },
  },
  {
    name: "a member's clock is always trusted",
    ...{
      breaks: "rule 1",
      file: "source/stream-start.ts",
      from: "skewMs: isTrusted ? 0 : clockLeadMs(member, reference)",
      to: "skewMs: 0",
    },
  },
  {
    name: "entries without times count as written at the member's restart",
    ...{
      breaks: "rule 1",
      file: "write/periods.ts",
      from: "isSameClock && !isUntimed",
      to: "isSameClock",
    },
  },
  {
    name: "the window is measured by the member's clock",
    ...{ breaks: "rule 2", file: "read/window.ts", from: "coveredSince(base, span)" },
    to: "span.times.at(-1).last.timeMs - base.mark.timeMs",
  },
  {
    name: "a backup belongs to the last timeline with its member IDs",
    seedsMax: 10_000,
    breaks: "rule 1",
    file: "write/restored-member.ts",
    from: "return another === undefined ? only : undefined;",
    to: "return tree.timelines.findLast(({ last }) => last.record.members.includes(backup.members[0]));",
  },
  {
    name: "after a gap, any member with the cluster's IDs continues the timeline",
    seedsMax: 10_000,
    breaks: "rule 1",
    file: "write/choose-cluster.ts",
    from: "recordsDirectory(own, member) ?",
    to: "true ?",
  },
  {
    name: "a restore replaces a parent that has taken writes since",
    breaks: "rule 1",
    file: "write/restored-member.ts",
    from: "hasEnded ? [parent.last] : []",
    to: "[parent.last]",
  },
  {
    name: "a restore replaces its siblings",
    seedsMax: 10_000,
    breaks: "rule 1",
    file: "write/restored-member.ts",
    from: "...stopped, ",
    to: "...tree.timelines.filter((one) => tree.parentOf(one) === parent).map((one) => one.last), ",
  },
  {
    name: "the record of a bootstrap is ignored",
    breaks: "rule 1",
    file: "read/bootstraps.ts",
    from: "hasResumed ? undefined : bootstrap",
    to: "undefined",
  },
  {
    name: "undo uses any timeline of the archive",
    breaks: "rule 1",
    file: "../undo/descent.ts",
    from: "tree.descendsFrom(one, other)",
    to: "true",
  },
  {
    name: "undo trusts a timeline with the cluster's IDs",
    breaks: "rule 1",
    file: "../undo/descent.ts",
    from: "if (isProven) return",
    to: "return",
  },
  {
    name: "retention deletes a parent that is still running",
    breaks: "rule 2",
    file: "read/timelines.ts",
    from: "last < 0 ? ancestry : ancestry.slice(0, last + 1)",
    to: "ancestry",
  },
  {
    name: "any cluster is archived",
    ...{
      breaks: "rule 3",
      file: "write/choosing.ts",
      from: 'kind === "foreign" || facts.isCopy',
      to: "false",
    },
  },
  {
    name: "a range is continued on another volume",
    breaks: "rule 4",
    file: "write/archiver.ts",
    from: "...storage,\n      archive: this.#archive,",
    to: "...storage,",
  },
  {
    name: "an idle cluster counts as ended",
    ...{
      breaks: "rule 1",
      file: "write/standby.ts",
      from: "(intervalMs ?? 0) + ",
      to: "",
    },
  },
  {
    name: "an archiver forgets at a restart that its cluster is a drill",
    breaks: "rule 3",
    file: "write/copies.ts",
    from: "await archive.create(names.copy(record.number, directory), []);",
    to: "",
  },
  {
    name: "a base snapshot that retention has deleted unseen counts as lost",
    breaks: "rule 5",
    file: "write/bases.ts",
    from: "> base.sequence) return [];",
    to: "> Infinity) return [];",
  },
  {
    name: "an idle cluster gets no new base",
    breaks: "rule 4",
    file: "write/bases.ts",
    from: "return ageMs >= intervalMs",
    to: "return (ageMs >= intervalMs && tail.lastIndex > last.mark.index)",
  },
  {
    name: "a range needs its own record",
    ...{ breaks: "rule 4", file: "read/catalog.ts", from: "standInFor(number, intact);", to: "undefined;" },
  },
  {
    name: "status overlooks missing segments",
    ...{ breaks: "rule 5", file: "read/spans.ts", from: "if (sequence > next)", to: "if (false)" },
  },
  {
    name: "verify reports what retention has deleted",
    ...{ breaks: "rule 5", file: "restore/verify.ts", from: "if (isNeeded()) problems", to: "problems" },
  },
  {
    name: "an overwritten segment goes unnoticed",
    ...{ breaks: "rule 5", file: "write/range-writer.ts", from: "if (isExclusive || ", to: "if (true || " },
  },
  {
    name: "damaged bytes go unnoticed",
    ...{ breaks: "rule 5", file: "read/read-back.ts", from: "isNeeded ? faults :", to: "isNeeded ? [] :" },
  },
  ...etcdMutants,
];
