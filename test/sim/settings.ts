// The random settings of a seed: which faults are enabled (each with a probability of 1/2, since faults that are always
// on hide the bugs that others find), and the member's size limits. Most limits are tiny, so that segment cuts,
// snapshots, full write buffers and batched compactions occur within a few thousand events.

import type { AutoCompaction } from "../../node/core/replica/options.ts";
import type { Random } from "../../node/lib/random.ts";

export const faultNames = [
  /** The process is killed, without a reboot. */
  "kill",
  /** The power is cut between two events. */
  "powerCut",
  /** The power is cut just before a disk operation. */
  "powerCutInCall",
  /** The power is cut while the WAL is opened or created. */
  "powerCutAtBoot",
  /** The member is shut down gracefully, and restarted. */
  "stop",
  /** A power cut loses unsynced writes to files. */
  "lostWrites",
  /** A power cut loses individual sectors of unsynced writes. */
  "tornWrites",
  /** A power cut loses unsynced directory entries. */
  "lostNames",
  /** A crash may lose the flush in progress. Without this fault, that flush always reaches the disk. */
  "lostFlush",
  "slowLog",
  "slowFlush",
  /** A disk operation fails. */
  "diskError",
  "diskFull",
  /** A flush of the store fails. */
  "storeError",
  /** The process is paused, so its timers fire late. */
  "pause",
] as const;

export type FaultName = (typeof faultNames)[number];

export interface Settings {
  readonly faults: ReadonlySet<FaultName>;
  /** The minimum number of events; `crashes` is the minimum number of crashes. */
  readonly events: number;
  readonly crashes: number;
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  readonly segmentBytes: number;
  readonly flushIntervalMs: number;
  readonly flushBytesMax: number;
  readonly turnRecordsMax: number;
  readonly compactionBatchRecords: number;
  readonly compactionPauseMs: number;
  readonly progressNotifyIntervalMs: number;
  readonly preVote: boolean;
  readonly hasLeaseCheckpoints: boolean;
  readonly leaseCheckpointIntervalMs: number;
  readonly autoCompaction: AutoCompaction | undefined;
  readonly clients: number;
  readonly thinkMs: number;
  readonly keys: number;
  readonly valueBytesMax: number;
}

/** The faults in `switched` are toggled: enabled if the seed disables them, and vice versa. */
export function drawSettings(random: Random, eventsMin: number, switched: ReadonlySet<FaultName>): Settings {
  const pick = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  const faults = new Set(faultNames.filter(() => random.below(2) === 0));
  // Every run has at least one kind of crash.
  faults.add(pick("kill", "powerCut", "powerCutInCall"));
  for (const name of switched) if (!faults.delete(name)) faults.add(name);
  return {
    faults,
    events: eventsMin,
    crashes: 3 + random.below(4),
    snapshotCount: pick(5, 20, 100, 10_000),
    snapshotCatchupEntries: pick(1, 10, 5_000),
    segmentBytes: pick(4_096, 16_384, 65_536),
    flushIntervalMs: pick(10, 100, 1_000),
    flushBytesMax: pick(2_000, 20_000, 32 * 1024 * 1024),
    compactionBatchRecords: pick(1, 10, 1_000),
    compactionPauseMs: pick(1, 10),
    progressNotifyIntervalMs: pick(500, 5_000, 600_000),
    preVote: pick(true, false),
    hasLeaseCheckpoints: pick(true, false),
    // Short enough to be reached within a run. Pauses do not count as lease time.
    leaseCheckpointIntervalMs: 3_000,
    autoCompaction: pick(undefined, undefined, { mode: "periodic", retentionMs: 3_000 }),
    clients: pick(1, 3, 8),
    thinkMs: pick(5, 20, 80),
    keys: pick(3, 10, 40),
    valueBytesMax: pick(8, 100, 2_000),
    turnRecordsMax: pick(1, 3, 1_000),
  };
}

/** Returns the settings as text, for the trace. */
export function settingsText(settings: Settings): string {
  return JSON.stringify({ ...settings, faults: [...settings.faults].sort() });
}
