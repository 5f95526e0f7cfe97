// Formats the output of `etcdlike snapshot list`.

import { tableText } from "../../common/cli/table.ts";
import { plainText } from "../../lib/text/plain-text.ts";
import { type ListedSnapshot, takenMsOf } from "./catalog.ts";

const headings = ["TAKEN", "CLUSTER", "REVISION", "BYTES", "VERSION", "VERIFIED", "SHA256", "FILE"];

/** Returns one row for each snapshot. Without a manifest, unknown values are printed as `-`. */
export function snapshotTable(listed: readonly ListedSnapshot[]): string {
  return tableText([headings, ...listed.map(cellsOf)]);
}

function cellsOf(one: ListedSnapshot): readonly (string | number | undefined)[] {
  const { name, sizeBytes, manifest, problem } = one;
  return [
    new Date(takenMsOf(one)).toISOString().replace(/\.\d+Z$/, "Z"),
    manifest?.cluster ?? manifest?.clusterId,
    manifest?.revision,
    sizeBytes,
    manifest?.storageVersion,
    manifest && (manifest.verified ? "yes" : manifest.verifiedAt === undefined ? "no" : "FAILED"),
    manifest?.sha256.slice(0, 12),
    problem === undefined ? name : `${name} (${problem})`,
  ];
}

/** Returns a one-line JSON array with each manifest's fields, and the file's `name` relative to the location. */
export function snapshotJson(listed: readonly ListedSnapshot[]): string {
  const items = listed.map((one) => {
    const { name, sizeBytes, manifest, problem } = one;
    return { name, takenAt: new Date(takenMsOf(one)).toISOString(), sizeBytes, ...manifest, problem };
  });
  return `${plainText(JSON.stringify(items))}\n`;
}
