// The commands `backup` and `backups`.

import { UsageError } from "../../../node/common/cli/flags.ts";
import type { Destination, Packing } from "../../api/artifact.ts";
import { labels } from "../../api/group.ts";
import { snapshotNameMax } from "../../api/snapshot.ts";
import { kinds } from "../../kube/objects.ts";
import { secondTime } from "../../lib/time.ts";
import type { Cluster } from "../../model/objects.ts";
import { otherTimelineTextsOf, otherTipsOf } from "../../model/other-timelines.ts";
import { type Schedule, type Snapshot, takenMsOf } from "../../model/snapshot-objects.ts";
import { snapshotTimelinesOf, timelineIdOf } from "../../model/timelines.ts";
import { namesOf } from "../api.ts";
import { type Command, finish, waitFlags, waitFor, waitMsOf } from "../command.ts";
import { assertNotTooOld, commandText, conditionOf, failureOf, newestFirst } from "../status/facts.ts";
import { timelineLines, windowText } from "../status/page.ts";
import { note } from "../terminal.ts";
import { bytesText, countText, durationText, tableLines } from "../text.ts";

/** The API server appends this many characters to a `generateName`. */
const suffixLength = 5;

export const backup: Command = {
  synopsis: "[CLUSTER] [flags]",
  summary: "Takes a snapshot and waits until it is verified.",
  details: `The destination, compression and encryption are those of the cluster's schedule, or else of its continuous archive, or else of
its newest good snapshot. No retention policy deletes the snapshot.`,
  wordCount: [0, 1],
  flags: {
    name: { value: "NAME", help: "name of the EtcdLikeSnapshot (default: a generated one)" },
    schedule: { value: "NAME", help: "use the destination of this EtcdLikeSnapshotSchedule" },
    pvc: { value: "NAME", help: "write an unencrypted snapshot to this PVC" },
    ...waitFlags,
  },
  async run(context) {
    const { api, given, words } = context;
    const [waitMs, name, claimName] = [waitMsOf(given), given.text("name"), given.text("pvc")];
    given.oneOf("schedule", "pvc");
    const cluster = await api.cluster(words[0]);
    assertNotTooOld(cluster);
    const { origin, ...storage } =
      claimName === undefined
        ? storageOf(cluster, {
            wanted: given.text("schedule"),
            schedules: await api.listFor<Schedule>(kinds.schedule, cluster),
            snapshots: await api.listFor<Snapshot>(kinds.snapshot, cluster),
          })
        : { origin: `PVC ${claimName}`, destination: { pvc: { claimName } } };
    const created = await api.create<Snapshot>(kinds.snapshot, {
      metadata:
        name === undefined ? { generateName: namePrefixOf(cluster, "manual", snapshotNameMax) } : { name },
      spec: { clusterRef: { name: cluster.metadata.name }, ...storage },
    });
    const title = `EtcdLikeSnapshot ${created.metadata.name}`;
    if (waitMs === undefined) return finish(context, created, [`Created ${title}.`]);
    note(`Created ${title}, which goes to ${origin}.`);
    const snapshot = await waitFor(
      waitMs,
      () => api.get<Snapshot>(kinds.snapshot, created.metadata.name),
      progressOfRun,
    );
    const { phase, artifact, revision, totalKeys = 0 } = snapshot.status ?? {};
    if (phase !== "Succeeded")
      throw new Error(
        `${title} ${failureOf(snapshot)}; ${commandText(cluster, "logs", "--jobs")} shows the Job's log`,
      );
    const content = `revision ${revision}, ${countText(totalKeys, "key")}, ${bytesText(artifact?.sizeBytes ?? 0)}`;
    return finish(context, snapshot, [`${title} is stored and verified: ${content}, at ${artifact?.uri}`]);
  },
};

/** Returns a `metadata.generateName` prefix that keeps the generated name within `lengthMax` characters. */
export function namePrefixOf({ metadata }: Cluster, word: string, lengthMax: number): string {
  return `${metadata.name.slice(0, lengthMax - suffixLength - word.length - 2)}-${word}-`;
}

/** Returns a progress message for a snapshot or restore; undefined once it has finished. */
export function progressOfRun(
  run: Parameters<typeof conditionOf>[0] & { readonly status?: { readonly phase?: string } },
): string | undefined {
  if (run.status?.phase === "Succeeded" || run.status?.phase === "Failed") return undefined;
  return conditionOf(run, "Complete")?.message ?? "waiting for the operator";
}

type Storage = Packing & { readonly destination: Destination };

/** Chooses where and how a snapshot is stored. Throws UsageError if that is unknown or ambiguous. */
export function storageOf(
  cluster: Cluster,
  {
    wanted,
    schedules,
    snapshots,
  }: {
    readonly wanted: string | undefined;
    readonly schedules: readonly Schedule[];
    readonly snapshots: readonly Snapshot[];
  },
): Storage & { readonly origin: string } {
  const like = (what: string, { destination, compression, encryption }: Storage) => ({
    origin: `the destination of ${what}`,
    destination,
    ...(compression && { compression }),
    ...(encryption && { encryption }),
  });
  const [schedule, another] = schedules.filter(
    ({ metadata }) => wanted === undefined || metadata.name === wanted,
  );
  if (wanted !== undefined && schedule === undefined)
    throw new UsageError(
      `cluster ${cluster.metadata.name} has no schedule "${wanted}"; it has: ${namesOf(schedules)}`,
    );
  if (another !== undefined)
    throw new UsageError(`choose one of the cluster's schedules with --schedule: ${namesOf(schedules)}`);
  if (schedule !== undefined) return like(`schedule ${schedule.metadata.name}`, schedule.spec.template);
  if (cluster.spec.backup?.continuous !== undefined)
    return like("the continuous archive", cluster.spec.backup.continuous);
  const last = newestFirst(snapshots).find(({ status }) => status?.phase === "Succeeded");
  if (last !== undefined) return like(`snapshot ${last.metadata.name}`, last.spec);
  throw new UsageError(
    `cluster ${cluster.metadata.name} has no backup destination: pass --pvc NAME, create an EtcdLikeSnapshotSchedule, or set spec.backup.continuous`,
  );
}

export const backups: Command = {
  synopsis: "[CLUSTER] [flags]",
  summary: "Lists the snapshots, newest first, and the timelines and gaps of the archive.",
  details:
    'Only snapshots that have an EtcdLikeSnapshot object are listed. "etcdlike snapshot list" reads a bucket.',
  wordCount: [0, 1],
  flags: { wide: { help: "also print the timeline of each snapshot" } },
  async run(context) {
    const cluster = await context.api.cluster(context.words[0]);
    const objects = newestFirst(await context.api.listFor<Snapshot>(kinds.snapshot, cluster));
    const timelines = snapshotTimelinesOf(cluster, objects);
    const snapshots = objects.map((snapshot) => {
      const { metadata, status: { phase = "Pending", revision, totalKeys, artifact } = {} } = snapshot;
      const verified = conditionOf(snapshot, "Verified")?.status;
      const timeline = artifact && timelineIdOf(snapshot);
      return {
        name: metadata.name,
        takenAt: secondTime(takenMsOf(snapshot)),
        state:
          verified === "True"
            ? "Verified"
            : verified === "False"
              ? "Damaged"
              : phase === "Succeeded"
                ? "Unverified"
                : phase,
        timeline,
        // The name that 0.6.0 has for the field.
        history: timeline,
        schedule: metadata.labels?.[labels.schedule],
        revision,
        totalKeys,
        sizeBytes: artifact?.sizeBytes,
        uri: artifact?.uri,
        problem: failureOf(snapshot),
      };
    });
    const [nowMs, archive] = [Date.now(), cluster.status?.archive ?? null];
    const ifWide = (cell: string | undefined) => (context.given.isSet("wide") ? [cell] : []);
    const table = tableLines([
      [
        "NAME",
        "TAKEN",
        "AGE",
        "STATE",
        "REVISION",
        "KEYS",
        "SIZE",
        ...ifWide("TIMELINE"),
        "LOCATION OR PROBLEM",
      ],
      ...snapshots.map(({ name, takenAt, state, revision, totalKeys, sizeBytes, timeline, uri, problem }) => [
        ...[name, takenAt, durationText(nowMs - Date.parse(takenAt)), state, revision, totalKeys],
        ...[sizeBytes && bytesText(sizeBytes), ...ifWide(timeline), problem ?? uri],
      ]),
    ]);
    return finish(context, { snapshots, archive, otherHistories: otherTipsOf(timelines) }, [
      ...(snapshots.length === 0 ? [`Cluster ${cluster.metadata.name} has no snapshots.`] : table),
      ...otherTimelineTextsOf(cluster, timelines).map((text) => `May also hold the newest data: ${text}`),
      "",
      `Recovery window: ${windowText(archive, nowMs)}`,
      ...timelineLines(archive),
    ]);
  },
};
