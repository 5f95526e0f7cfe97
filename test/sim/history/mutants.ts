// Bugs that the simulator of backup histories has to find. Each replaces a string in a source file at load time.
import type { Mutant } from "../seeded/runs.ts";

export const sourceDir = "";

const lineage = "operator/clusters/bootstrap/decide/lineage.ts";
const retention = "operator/snapshots/decide/retention.ts";

export const mutants: readonly Mutant[] = [
  {
    name: "retention goes by the schedule's name",
    breaks: "safety",
    file: retention,
    from: "snapshotsUpTo(timelines, timelines.running)",
    to: "snapshots",
  },
  {
    name: "latest takes the newest snapshot of any history",
    breaks: "safety",
    file: "node/tools/snapshot/latest.ts",
    from: "tips.length > 1",
    to: "false",
  },
  {
    name: "the record of an abandoned restore stays a choice",
    breaks: "truth: the bucket has",
    file: "node/tools/snapshot/placement.ts",
    from: "attemptsToReplace(tree, [identity.clusterId])",
    to: "[]",
  },
  {
    name: "a restore adds its bump only to the revisions that it knows",
    breaks: "safety: a cluster starts",
    file: "operator/model/revisions.ts",
    from: 'startRevisionAt(Date.parse(metadata.creationTimestamp ?? "") || 0)',
    to: "0",
  },
  {
    name: "a restore from a survivor begins another history",
    breaks: "truth: the bucket has",
    file: lineage,
    from: "clusterId === undefined ? [] : [clusterId]",
    to: "[]",
  },
  {
    name: "the lineage is lost with the first member",
    breaks: "truth: the bucket has",
    file: lineage,
    from: "[cluster.status?.lineage, ...copies]",
    to: "[]",
  },
  {
    name: "the lineage is lost with the status",
    breaks: "truth: the bucket has",
    file: lineage,
    from: "[cluster.status?.lineage, ...copies]",
    to: "[cluster.status?.lineage]",
  },
  {
    name: "damage that a restore has found is not passed on",
    breaks: "truth",
    file: "operator/snapshots/decide/decide-restore.ts",
    from: "const files = damagedFilesOf(observation);",
    to: "const files = undefined;",
  },
  {
    name: "damage that a new cluster has found is not passed on",
    breaks: "truth",
    file: "operator/clusters/status/decide/backups.ts",
    from: "damagedSnapshots: damagedSnapshotsOf(observation),",
    to: "",
  },
  {
    name: "a history without objects is not reported",
    breaks: "truth",
    file: "operator/model/other-timelines.ts",
    from: ", ...listed];",
    to: "];",
  },
];
