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
    ...{ breaks: "rule 1", file: "read/points.ts", from: "|| rival === undefined)", to: "|| true)" },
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
    ...{ breaks: "rule 2", file: "read/lineage.ts", from: "coveredSince(base, span)" },
    to: "span.times.at(-1).last.timeMs - base.mark.timeMs",
  },
  {
    name: "every timeline descends from the one before",
    ...{ breaks: "rule 2", file: "read/lineage.ts", from: 'parent === "unknown") return undefined' },
    to: 'parent === "unknown") return ranges.findLast((one) => one.record.number < number)',
  },
  {
    name: "a copy replaces a cluster that is still running",
    breaks: "rule 2",
    file: "read/lineage.ts",
    from: "return hasEnded && ",
    to: "return last?.record.number < number && ",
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
