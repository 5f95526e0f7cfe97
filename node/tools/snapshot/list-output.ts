// Formats the output of `etcdlike snapshot list`.

import { tableText } from "../../common/cli/table.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import { type Folder, type ListedSnapshot, takenMsOf } from "./catalog.ts";
import { timelinesOf } from "./timelines.ts";

interface ListOptions {
  /** Whether to include the snapshots whose file is missing, and all columns. */
  readonly isWide: boolean;
}

const hasFile = ({ isMissing }: ListedSnapshot) => isMissing !== true;

const headings = ["TAKEN", "CLUSTER", "REVISION", "BYTES", "VERSION", "VERIFIED", "SHA256", "FILE"];

/**
 * Returns one row for each snapshot. Without a manifest, unknown values are printed as `-`. Scripts read the default table by
 * column, so further columns need `isWide`. They come before FILE, which may contain spaces.
 */
export function snapshotTable(folder: Folder, { isWide }: ListOptions): string {
  const listed = folder.snapshots;
  if (!isWide) return tableText([headings, ...listed.filter(hasFile).map(cellsOf)]);
  const timelines = timelineIdsOf(folder);
  return tableText([
    headings.toSpliced(-1, 0, "KEYS", "TIMELINE"),
    ...listed.map((one) => cellsOf(one).toSpliced(-1, 0, one.manifest?.totalKeys, timelines.get(one.name))),
    // Such a timeline has no snapshot yet, but may be one of the choices.
    ...folder.restores.map(({ takenAt, cluster, clusterId, timeline, name }) => [
      secondsText(Date.parse(takenAt)),
      cluster ?? clusterId,
      ...new Array<undefined>(headings.length - 2).fill(undefined),
      timeline,
      `${name} (the record of a restore)`,
    ]),
  ]);
}

/** Maps the name of each snapshot with a manifest to the ID of its timeline. */
function timelineIdsOf(folder: Folder): ReadonlyMap<string, string> {
  const { timelines } = timelinesOf(folder);
  return new Map(timelines.flatMap(({ id, snapshots }) => snapshots.map(({ name }) => [name, id] as const)));
}

function secondsText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+Z$/, "Z");
}

function cellsOf(one: ListedSnapshot): readonly (string | number | undefined)[] {
  const { name, sizeBytes, manifest, problem } = one;
  return [
    secondsText(takenMsOf(one)),
    manifest?.cluster ?? manifest?.clusterId,
    manifest?.revision,
    sizeBytes,
    manifest?.storageVersion,
    manifest && (manifest.verified ? "yes" : manifest.verifiedAt === undefined ? "no" : "FAILED"),
    manifest?.sha256.slice(0, 12),
    problem === undefined ? name : `${name} (${problem})`,
  ];
}

/** Returns a one-line JSON array with each manifest's fields, its `timeline`, and the file's `name` relative to the location. */
export function snapshotJson(folder: Folder, { isWide }: ListOptions): string {
  const listed = folder.snapshots;
  const timelines = timelineIdsOf(folder);
  const items = (isWide ? listed : listed.filter(hasFile)).map((one) => {
    const { name, sizeBytes, manifest, problem } = one;
    const takenAt = new Date(takenMsOf(one)).toISOString();
    const timeline = timelines.get(name);
    // `history` is the name that 0.6.0 has documented.
    return { name, takenAt, sizeBytes, ...manifest, timeline, history: timeline, problem };
  });
  return `${plainText(JSON.stringify(items))}\n`;
}
