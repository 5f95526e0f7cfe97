// Bugs that the simulator of sites has to find. Each replaces a string in a source file at load time.
import type { Mutant } from "../seeded/runs.ts";

export const sourceDir = "";

const placement = "node/tools/snapshot/placement.ts";
const timelines = "node/tools/snapshot/timelines.ts";

export const mutants: readonly Mutant[] = [
  {
    name: "a parent that went on counts as replaced",
    breaks: "safety",
    file: "node/common/timelines.ts",
    from: "comparePositions(other.end, end) > 0",
    to: "false",
  },
  {
    name: "the clock decides which snapshot is newer",
    breaks: "safety",
    file: timelines,
    from: "group.snapshots.toSorted(byRevision)",
    to: "group.snapshots",
  },
  {
    name: "a twin continues the timeline with its IDs",
    breaks: "safety",
    file: timelines,
    from: "!hasOtherDirectory(entry.members ?? [], [...members])",
    to: "true",
  },
  {
    name: "a restored cluster without a snapshot gets its parent's newest one",
    breaks: "safety",
    file: timelines,
    from: "end = parent.end;",
    to: "",
  },
  {
    name: "an old copy of a volume continues its timeline",
    breaks: "safety",
    file: "node/tools/snapshot/descent.ts",
    from: "revisions >= 0 && ",
    to: "",
  },
  {
    name: "a restore in place does not replace the stopped cluster",
    breaks: "liveness",
    file: placement,
    from: "...timelinesOfClusters(tree, replaces), ",
    to: "",
  },
  {
    name: "a repeated attempt competes with the first",
    breaks: "liveness",
    file: placement,
    from: "...attempts, ",
    to: "",
  },
];
