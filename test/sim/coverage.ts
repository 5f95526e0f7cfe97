// Coverage points: situations that the runs must reach, or they prove less than they appear to.

export const coveragePoints = [
  "writes acknowledged",
  "writes rejected",
  "writes of unknown outcome",
  "reads",
  "crashes",
  "starts with a WAL to replay",
  "torn tails repaired",
  "segments begun",
  "segments released",
  "snapshots saved",
  "leases expired",
  "lease checkpoints",
  "compactions",
  "entries applied in several turns",
  "entries cut short by a crash",
  "watches resumed",
  "watches caught up",
] as const;

export type CoveragePoint = (typeof coveragePoints)[number];
