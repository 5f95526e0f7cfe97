// The requests that the archiver sends to a member of etcd: Status, MemberList, one Range, a list of alarms and Snapshot. Each
// connection also sends one request that only etcdlike knows.

import type { MemberClient } from "../../../common/etcd-client/member-client.ts";
import { compareVersions, isVersionTooNew, parseVersion } from "../../../core/membership/cluster-version.ts";
import { factsOf } from "../../../datadir/store-facts.ts";
import { contentsOfBolt } from "../../../datadir/store-summary.ts";
import { utf8 } from "../../../lib/bytes.ts";
import { hexId } from "../../../lib/ids.ts";
import { BoltReader } from "../../../storage/bbolt/reader.ts";
import { codecs } from "../../../wire/codecs.ts";
import { AlarmAction, type Origin, type ResponseHeader } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { storedOriginOf } from "../../datadir/stored-origin.ts";
import { isEtcdlike } from "../../snapshot/server-kind.ts";
import { type SpooledSnapshot, spoolSnapshot } from "../../snapshot/spool.ts";
import { UnknownEntryError } from "./errors.ts";
import { etcdlikeSuffix } from "./release-checks.ts";

const timeoutMs = 5_000;
const oldestVersion = { major: 3, minor: 5 };
const barrierRequest = codecs.RangeRequest.create({ key: utf8("etcdlike-archive"), countOnly: true });
const alarmListRequest = codecs.AlarmRequest.create({ action: AlarmAction.GET });

export interface EtcdStatus {
  readonly header: ResponseHeader;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The term of the last applied entry. */
  readonly term: number;
  readonly storeBytes: number;
  /** As in `WalRecord.version`. */
  readonly version: string;
}

/** A snapshot that has been downloaded completely. */
export interface EtcdSnapshot extends Pick<SpooledSnapshot, "read" | "close"> {
  readonly index: number;
  readonly revision: number;
  /** What `archive restore --out` has recorded in the store. */
  readonly origin: Origin | undefined;
}

/** The methods reject with a RequestError, or with an Error for a member or snapshot that cannot be used. */
export interface EtcdClient {
  status(stop: AbortSignal): Promise<EtcdStatus>;
  /** Resolves when the member has applied every entry that was committed before the call. */
  readBarrier(stop: AbortSignal): Promise<void>;
  /** Adds an entry that changes nothing to the Raft log, as `etcdctl endpoint health` does. Resolves when it is applied. */
  addEntry(stop: AbortSignal): Promise<void>;
  /** Returns the IDs of the cluster's members, in hexadecimal. */
  members(stop: AbortSignal): Promise<readonly string[]>;
  snapshot(expectedBytes: number, stop: AbortSignal): Promise<EtcdSnapshot>;
  close(): void;
}

export function etcdClientOf(client: MemberClient, scratchDir: string): EtcdClient {
  let suffix: string | undefined;
  return {
    async status(stop) {
      const status = await client.call(services.maintenance.status, {}, timeoutMs, stop);
      const { header, version, raftIndex, raftAppliedIndex, raftTerm, dbSize } = status;
      if (header === undefined || compareVersions(parseVersion(version) ?? oldestVersion, oldestVersion) < 0)
        throw new Error(`${client.endpoint} runs etcd ${version}, but an archive needs 3.5 or newer`);
      suffix ??= (await isEtcdlike(client)) ? etcdlikeSuffix : "";
      return {
        header,
        commitIndex: raftIndex,
        appliedIndex: raftAppliedIndex,
        term: raftTerm,
        storeBytes: dbSize,
        version: version.replace(/[^\w.+-]/g, "").slice(0, 48) + suffix,
      };
    },
    async readBarrier(stop) {
      await client.call(services.kv.range, barrierRequest, timeoutMs, stop);
    },
    async addEntry(stop) {
      await client.call(services.maintenance.alarm, alarmListRequest, timeoutMs, stop);
    },
    async members(stop) {
      const list = await client.call(services.cluster.memberList, { linearizable: false }, timeoutMs, stop);
      return list.members.map(({ ID }) => hexId(ID));
    },
    async snapshot(expectedBytes, signal) {
      const spooled = await spoolSnapshot(client, { scratchDir, signal, expectedBytes });
      try {
        return { ...stateOf(new BoltReader(spooled.file)), read: spooled.read, close: spooled.close };
      } catch (error) {
        spooled.close();
        throw error;
      }
    },
    close: () => client.close(),
  };
}

function stateOf(reader: BoltReader): Pick<EtcdSnapshot, "index" | "revision" | "origin"> {
  const contents = contentsOfBolt(reader);
  const { appliedIndex, revision, compactRevision, storageVersion, clusterVersion } = factsOf(contents);
  const tooNew = [storageVersion, clusterVersion].find((version) => isVersionTooNew(version ?? undefined));
  if (tooNew !== undefined) throw new UnknownEntryError(`the member's data has version ${tooNew}`);
  return {
    index: appliedIndex ?? 0,
    // A compaction can remove the record of the last revision, and an empty store is at revision 1.
    revision: Math.max(revision ?? 0, compactRevision ?? 0, 1),
    origin: storedOriginOf(contents.small("meta")),
  };
}
