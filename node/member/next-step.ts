// Adds the next step to the message of a member that exits because its data is damaged or lost.

import type { MemberConfig } from "../config/member-config.ts";
import { decodeMember } from "../core/membership/member.ts";
import { idsOf, proposedMemberChanges } from "../datadir/store-match.ts";
import { emptyBytes, textOf } from "../lib/bytes.ts";
import { FatalError } from "../lib/fatal.ts";
import { shellWord } from "../lib/text/shell-word.ts";
import { dataDirPaths } from "../storage/data-dir.ts";
import { nodeDisk } from "../storage/disk.ts";
import { dataFileName } from "../storage/lmdb/environment.ts";
import { readStoreFile } from "../storage/lmdb/pages/file-reader.ts";
import { findLiveStore } from "../storage/lmdb/store-dir.ts";
import { baseSnapshot } from "../storage/wal/open-log.ts";
import { readWal } from "../storage/wal/read.ts";

/** Returns any other error unchanged, also a DATA_LOST that the peers have revealed, whose message has its own advice. */
export function withNextStep(error: unknown, config: MemberConfig): unknown {
  if (!(error instanceof FatalError)) return error;
  const { reason, message, details, cause } = error;
  if (!reason.endsWith("_DAMAGED") && !(reason === "DATA_LOST" && details.file !== undefined)) return error;
  const { dataDir, walDir, name, initialAdvertisePeerUrls } = config;
  const words = [dataDir, ...(walDir === undefined ? [] : ["--wal-dir", walDir]), "--data-dir", "NEW-DIR"]
    .concat("--name", name, "--initial-advertise-peer-urls", initialAdvertisePeerUrls.slice(0, 1))
    .map(shellWord);
  const replace =
    "replace the member: remove it from the cluster, and add it again with an empty data directory";
  const salvage = `recover its data with "etcdlike snapshot salvage ${words.join(" ")}", and start it on NEW-DIR`;
  const peers = hasPeers(config);
  const unknown = `if the cluster has other members, ${replace}. Otherwise, ${salvage}`;
  const step =
    peers === undefined ? unknown : peers ? replace : `this is the only voting member, so ${salvage}`;
  return new FatalError(reason, `${message}. Next step: ${step}`, details, cause);
}

/** Asks the store, and then the WAL, since the flags show only how the cluster began. Undefined if nothing tells. */
function hasPeers({ dataDir, walDir, name, initialCluster }: MemberConfig): boolean | undefined {
  const { member, wal } = dataDirPaths(dataDir);
  const inStore = () =>
    readStoreFile(nodeDisk, `${findLiveStore(member, 0)}/${dataFileName}`, (reader) => {
      const members = [];
      for (const cursor = reader.cursor("members", { start: emptyBytes }); cursor.next();)
        members.push(decodeMember(textOf(cursor.value)));
      if (members.length < 2) return members.length === 0 ? undefined : false;
      return members.some((one) => one.name !== name && !one.isLearner);
    });
  const inWal = () => {
    const reading = readWal(nodeDisk, walDir ?? wal);
    const snapshot = baseSnapshot(nodeDisk, member, reading);
    const { added, removed } = proposedMemberChanges({ reading, snapshot }, reading.hardState.commit);
    const ids = [...idsOf(snapshot.confState), ...added].filter((id) => !removed.includes(id));
    return ids.length === 0 ? undefined : ids.some((id) => id !== reading.metadata.nodeId);
  };
  const inFlags = initialCluster.some((one) => one.name !== name) || undefined;
  return unlessUnreadable(inStore) ?? unlessUnreadable(inWal) ?? inFlags;
}

/** The files are known to be damaged, and no further error may hide the one that the member is exiting with. */
function unlessUnreadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
