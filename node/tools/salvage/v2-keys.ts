// Names the keys of etcd's v2 API, which a salvage leaves behind. etcd 3.5 and earlier keep them in the `.snap` files,
// and their later changes in the WAL.

import { clientPath, v2LeafPaths } from "../../datadir/v2-content.ts";
import { utf8 } from "../../lib/bytes.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { readSnapFile } from "../../storage/wal/snap-file.ts";
import type { Request } from "../../wire/rpc.ts";
import type { Loss } from "./losses.ts";
import type { Source } from "./source.ts";
import { knownOperationsOf } from "./wal/requests.ts";

/** Keys are below /1, and users and roles below /2. */
const dataPath = /^\/[12]\/./;

export function* v2Losses(source: Source): Generator<Loss> {
  const { index, paths } = newestSnapshotOf(source);
  for (const entry of source.wal.entriesAfter(index)) {
    const request = knownOperationsOf(entry)?.v2;
    if (request !== undefined && dataPath.test(request.Path)) apply(request, paths);
  }
  for (const path of [...paths].sort()) {
    const what = path.startsWith("/1/") ? "key" : "user or role";
    yield { kind: "v2", key: utf8(clientPath(path)), text: `this ${what} of the v2 API is not recovered` };
  }
}

function newestSnapshotOf({ snapDir = "", snapFiles }: Source): {
  readonly index: number;
  readonly paths: Set<string>;
} {
  for (const id of snapFiles) {
    const read = readSnapFile(nodeDisk, snapDir, id);
    if (read.ok) return { index: id.index, paths: new Set(v2LeafPaths(read.snapshot.data)) };
  }
  return { index: 0, paths: new Set() };
}

/** A request with a condition may have failed. A key is then rather named in vain than left out. */
function apply({ Method, Path, Recursive, PrevValue, PrevIndex }: Request, paths: Set<string>): void {
  if (Method === "PUT" || Method === "POST") paths.add(Path);
  if (Method !== "DELETE" || PrevValue || PrevIndex) return;
  paths.delete(Path);
  if (Recursive) for (const path of paths) if (path.startsWith(`${Path}/`)) paths.delete(path);
}
