// Arguments and flags that the archive commands share. The functions throw UsageError for an invalid value.

import type { Arguments, Flags } from "../../../common/cli/flags.ts";
import { type Command, type CommandResult, type Context, fail } from "../../command.ts";
import { bucketForms, serversOf, storageFlags, storageHelp } from "../../object-store/flags.ts";
import { openStore, parseDir } from "../../object-store/location.ts";
import { type ArtifactLocation, uriOf } from "../../object-store/store.ts";
import { Archive } from "../format/archive.ts";
import { type Overview, rowsOf, timeText } from "../read/overview.ts";
import type { Target } from "../read/points.ts";
import { clockToleranceMs } from "../time.ts";

export interface ArchiveContext extends Context {
  readonly archive: Archive;
  readonly location: ArtifactLocation;
  readonly uri: string;
}

/** Declares a command whose one argument is the location of an archive. */
export function withArchive(
  command: Omit<Command, "wordCount" | "run"> & { run(context: ArchiveContext): Promise<CommandResult> },
): Command {
  return {
    ...command,
    details: `${command.details ?? ""}\nLOCATION is a directory, ${bucketForms}.\n${storageHelp}`.trim(),
    wordCount: [1, 1],
    flags: { ...command.flags, ...storageFlags },
    async run(context) {
      const location = parseDir(context.words[0] ?? "", serversOf(context.given));
      return command.run({
        ...context,
        archive: new Archive(await openStore(location)),
        location,
        uri: uriOf(location),
      });
    },
  };
}

export const timeHelp = 'with a zone, such as 2026-03-10T02:00:00Z, or relative, such as "10m ago"';

export const timelineFlag: Flags = {
  timeline: { value: "N", help: "the timeline to use, if the archive has several" },
};

export const targetFlags: Flags = {
  "to-time": { value: "TIME", help: `the state at this time: ${timeHelp}` },
  "to-revision": { value: "N", help: "the state right after this revision" },
  ...timelineFlag,
};

export const pointFlags: Flags = {
  ...targetFlags,
  "to-position": { value: "RANGE:INDEX", help: "the state that an earlier rehearsal has reported" },
};

export function targetOf(given: Arguments): Target {
  const name = given.oneOf("to-time", "to-revision", "to-position");
  const timeline = given.integer("timeline", 0);
  if (name === undefined) return { kind: "latest", timeline };
  // Reject an empty value, as from an unset shell variable, instead of restoring the latest state.
  const value = given.text(name)?.trim() || fail(`--${name} is empty`);
  if (name === "to-time") return { kind: "time", timeMs: given.timeMs(name) ?? 0, timeline };
  if (name === "to-revision") return { kind: "revision", revision: given.integer(name, 1) ?? 0, timeline };
  const [, range, index] =
    /^(\d{1,6}):(\d{1,15})$/.exec(value) ?? fail(`--to-position must be RANGE:INDEX, not "${value}"`);
  return { kind: "position", range: Number(range), index: Number(index), timeline };
}

export const checkFlags: Flags = {
  check: { help: "also fail if the archive is stale" },
  "max-lag": {
    value: "DURATION",
    default: "5m",
    help: "also fail if the archive's end is older than this; --check uses the default",
  },
};

/** With --check or --max-lag, returns an error if the archive is stale or its last timestamp is untrustworthy. */
export function stalenessOf(given: Arguments, { ranges }: Overview): readonly string[] {
  const [maxLagMs, end] = [given.durationMs("max-lag", "1s"), rowsOf(ranges).at(-1)];
  if (!(given.isSet("check") || given.has("max-lag")) || end === undefined) return [];
  const lagMs = Date.now() - end.last.timeMs;
  const time = timeText(end.last.timeMs);
  if (lagMs > maxLagMs)
    return [`the archive is stale: it ends at ${time}, more than ${given.text("max-lag")} ago`];
  return lagMs < -clockToleranceMs || end.period.skewMs !== 0
    ? [`the archive ends at ${time}, by a clock that is wrong`]
    : [];
}
