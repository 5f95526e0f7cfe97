// Bugs in the archiver of etcd that the simulator has to find.

import type { Mutant } from "../../seeded/runs.ts";
import { etcdSeeds } from "./seeds.ts";

const bugs: readonly Mutant[] = [
  {
    name: "an applied index commits the WAL's entry, whatever its term",
    ...{ breaks: "rule 6", file: "etcd/wal-cursor.ts", from: "if (this.#isPending(applied))" },
    to: "applied = { ...applied, index: Math.min(applied.index, this.#lastIndex) };",
  },
  {
    name: "one Status response proves the term of its applied index",
    ...{ breaks: "rule 6", file: "etcd/etcd-member.ts", from: "const before = this.#status;" },
    to: "const before = status;",
  },
  {
    name: "the HardState after a received snapshot commits the entries before it",
    ...{
      breaks: "rule 6",
      file: "etcd/wal-cursor.ts",
      from: "&& !this.#isPending(snapshot)",
      to: "&& false",
    },
  },
  {
    name: "only a HardState commits an entry",
    ...{ breaks: "rule 7", file: "etcd/wal-source.ts", from: "cursor.noteApplied(applied)", to: "void 0" },
  },
  {
    name: "a partly written record is read without its checksum",
    ...{ breaks: "rule 7", file: "etcd/wal-records.ts", from: "checkedCrc(crc ?? 0, bytes, frame)" },
    to: "frame.crc",
  },
  {
    name: "the revision in Status is exact for its commit index",
    ...{
      breaks: "rule 6",
      file: "etcd/polled-marks.ts",
      from: "wasApplied && sample.revision === before.revision",
    },
    to: "wasApplied",
  },
  {
    name: "a member's times are trusted after an outage",
    ...{ breaks: "rule 1", file: "etcd/etcd-member.ts", from: "outageMs = 5_000", to: "outageMs = 500_000" },
  },
  {
    name: "the clock of an archiver beside etcd confirms itself",
    breaks: "rule 1",
    file: "source/stream-start.ts",
    from: "[reference, storage].some",
    to: "[host].some",
  },
  {
    name: "a forced member continues the range of its former cluster",
    ...{ breaks: "rule 6", file: "source/continuity.ts", from: "term > bootstrapTerm &&", to: "false &&" },
  },
  {
    name: "a forced member gets a timeline while its former cluster is being archived",
    breaks: "rule 7",
    file: "write/range-chooser.ts",
    from: "if (seesAll && (!isRestored(best) || range.record.id === written?.id))",
    to: "if (isRestored(best) && range.record.id === written?.id)",
  },
  {
    name: "an unknown entry is archived",
    ...{
      breaks: "rule 6",
      file: "etcd/wal-source.ts",
      from: "return new UnknownEntryError(error.message);",
      to: "return undefined;",
    },
  },
  {
    name: "a WAL that stands still is never stale",
    ...{ breaks: "rule 8", file: "etcd/etcd-member.ts", from: "missedBarriersMax = 8" },
    to: "missedBarriersMax = 8_000",
  },
  {
    name: "a WAL that misses one read barrier is stale",
    ...{ breaks: "rule 8", file: "etcd/etcd-member.ts", from: "missedBarriersMax = 8" },
    to: "missedBarriersMax = 0",
  },
  {
    name: "an archiver starts a range for a gap while another one continues",
    ...{ breaks: "rule 7", file: "write/choosing.ts", from: 'if (blocker !== undefined) return "gap"' },
    to: "if (blocker !== undefined) return undefined",
  },
  {
    name: "a starting archiver begins a clock period while another one writes",
    ...{
      breaks: "rule 7",
      file: "write/choosing.ts",
      from: '? "times" : undefined',
      to: "? undefined : undefined",
    },
  },
  {
    name: "every archiver takes a base snapshot as soon as it is due",
    breaks: "rule 9",
    file: "write/standby.ts",
    from: "(this.#isStandby ? turnMs : 0)",
    to: "0",
  },
  {
    name: "a standby never takes over the entries",
    breaks: "rule 7",
    file: "write/range-writer.ts",
    from: "nowMs >= dueMs + uploadSlackMs",
    to: "false",
  },
  {
    name: "a WAL that has not grown is the member's",
    breaks: "rule 6",
    file: "etcd/etcd-member.ts",
    from: 'return this.#walProof === "grown";',
    to: "return true;",
  },
];

export const etcdMutants: readonly Mutant[] = bugs.map((bug) => ({
  ...bug,
  seedStep: etcdSeeds.step,
  seedsMax: 10_000,
}));
