// Implements the Members port with etcd's gRPC API. Connections are cached by address and credentials; when there are too many,
// the least recently used are closed.

import { createHash } from "node:crypto";
import dns from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { Channel, type Headers } from "../../node/common/etcd-client/channel.ts";
import { RequestError } from "../../node/common/etcd-client/request-error.ts";
import { authFailed, type Login, needsToken, Session } from "../../node/common/etcd-client/session.ts";
import { must } from "../../node/common/lib.ts";
import { defragmentInTurn } from "../../node/common/maintenance.ts";
import { Archive } from "../../proto/gen/etcdlikepb/archive_pb.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  Auth,
  Cluster,
  Maintenance,
} from "../../proto/gen/etcdserverpb/rpc_pb.ts";
import type { Clock } from "../lib/clock.ts";
import { realClock } from "../lib/real-clock.ts";
import type { AuthChange, AuthState } from "../model/accounts.ts";
import type { HashResult, MemberList, Probe } from "../model/observation.ts";
import { AuthCalls } from "./grpc-auth.ts";
import { hashAll } from "./hash-all.ts";
import { HistoryCache } from "./history.ts";
import { KvHashes } from "./kv-hashes.ts";
import { readLastLog } from "./last-log.ts";
import { LongCalls } from "./long-calls.ts";
import { methodOf } from "./method.ts";
import { fetchPage } from "./metrics-page.ts";
import {
  codes,
  type Defragmentation,
  type Endpoint,
  MemberError,
  type Members,
  type ProbeResult,
} from "./port.ts";
import { ReleaseCache } from "./release.ts";

const probeTimeoutMs = 5_000;
const changeTimeoutMs = 10_000;
const authTimeoutMs = 10_000;
const connectionsMax = 1_000;
/** Every member is probed about every 10 s, so a connection that is idle for this long has no member any more. */
const idleMsMax = 180_000;
/** Members with --membership-manager recognize the operator by the first header. */
const operatorHeaders = { "etcdlike-membership-override": "true", [defragmentInTurn]: "true" };
// The timeout of HashKV and Defragment, which take longer as the database grows. It only serves to clean up requests
// that no caller waits for any more.
const longRpcTimeoutMs = 24 * 3_600_000;
const hashRetryDelayMs = 250;
const defragmentWaitMs = 5_000;

interface Connection {
  readonly channel: Channel;
  readonly session: Session;
  readonly release: ReleaseCache;
  readonly history: HistoryCache;
  usedAtMs: number;
}

export class GrpcMembers implements Members {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #connections = new Map<string, Connection>();
  readonly #defragmentations = new LongCalls(defragmentWaitMs);
  readonly #hashes = new KvHashes();
  readonly #comparisons = new KvHashes<ReadonlyMap<string, HashResult>>();
  readonly #auth = new AuthCalls((at, method, message) => this.#call(at, method, message, authTimeoutMs));

  constructor(clock: Pick<Clock, "nowMs"> = realClock) {
    this.#clock = clock;
  }

  async resolve(host: string): Promise<readonly string[]> {
    return (await dns.lookup(host, { all: true }).catch(() => [])).map(({ address }) => address);
  }

  async probeMember(at: Endpoint): Promise<ProbeResult> {
    try {
      const status = await this.#call(at, Maintenance.method.status, {}, probeTimeoutMs);
      const memberList = await this.#memberList(at, status.errors);
      const needsLastLog = memberList === undefined && at.metricsAddress !== undefined;
      const lastLog = needsLastLog ? await readLastLog(at.metricsAddress) : undefined;
      const release =
        at.metricsAddress === undefined
          ? undefined
          : await this.#connection(at).release.read(at.metricsAddress, at.run ?? "");
      const isLeader = memberList !== undefined && status.leader === status.header?.memberId;
      const read =
        (isLeader || at.compactsNearQuota) && at.metricsAddress
          ? await this.#connection(at).history.read(at.metricsAddress)
          : undefined;
      const history = isLeader ? read?.history : undefined;
      const probe: Probe = {
        hasResponded: true,
        clusterId: hex(status.header?.clusterId ?? 0n),
        memberId: hex(status.header?.memberId ?? 0n),
        leaderId: hex(status.leader),
        isLearner: status.isLearner,
        isParticipating: memberList !== undefined,
        raftIndex: Number(status.raftIndex),
        revision: Number(status.header?.revision ?? 0n),
        ...(lastLog === undefined ? {} : { lastLog }),
        version: status.version,
        ...(release === undefined ? {} : { release }),
        dbSizeBytes: Number(status.dbSize),
        dbInUseBytes: Number(status.dbSizeInUse),
        dbQuotaBytes: Number(status.dbSizeQuota),
        ...(history === undefined ? {} : { history }),
        ...(read !== undefined && read.steps.length > 0 && { nearQuotaSteps: read.steps }),
      };
      const token = this.#connection(at).session.token;
      return {
        probe,
        ...(memberList === undefined ? {} : { memberList }),
        ...(token === undefined ? {} : { token }),
      };
    } catch (error) {
      const isLoginRejected =
        error instanceof MemberError && (error.text === authFailed || needsToken(error.text));
      const needsVoter = error instanceof MemberError && error.isRejectedByLearner;
      const isCurrent =
        isLoginRejected &&
        at.metricsAddress !== undefined &&
        (await fetchPage(at.metricsAddress, "/readyz")) !== undefined;
      const hints = {
        ...(isLoginRejected && { isLoginRejected }),
        ...(needsVoter && { needsVoter }),
        ...(isCurrent && { isCurrent }),
      };
      return { probe: { hasResponded: false, error: reasonOf(error), ...hints } };
    }
  }

  /**
   * Returns the member list, or undefined if the request fails. The request is linearizable, so a response also proves that this
   * member has quorum.
   */
  async #memberList(at: Endpoint, errors: readonly string[]): Promise<MemberList | undefined> {
    try {
      const list = await this.#call(at, Cluster.method.memberList, { linearizable: true }, probeTimeoutMs);
      return {
        clusterId: hex(list.header?.clusterId ?? 0n),
        members: list.members.map((member) => ({
          id: hex(member.ID),
          name: member.name,
          peerUrl: member.peerURLs[0] ?? "",
          ...(member.peerURLs.length > 1 ? { peerUrls: member.peerURLs } : {}),
          clientUrls: member.clientURLs,
          isLearner: member.isLearner,
        })),
        alarms: alarmsOf(errors),
      };
    } catch (error) {
      if (error instanceof MemberError) return undefined;
      throw error;
    }
  }

  async addLearner(at: Endpoint, peerUrl: string): Promise<void> {
    await this.#call(at, Cluster.method.memberAdd, { peerURLs: [peerUrl], isLearner: true }, changeTimeoutMs);
  }

  async promote(at: Endpoint, id: string): Promise<void> {
    await this.#call(at, Cluster.method.memberPromote, { ID: BigInt(`0x${id}`) }, changeTimeoutMs);
  }

  async remove(at: Endpoint, id: string): Promise<void> {
    await this.#call(at, Cluster.method.memberRemove, { ID: BigInt(`0x${id}`) }, changeTimeoutMs);
  }

  async updatePeerUrl(at: Endpoint, id: string, peerUrl: string): Promise<void> {
    await this.#call(
      at,
      Cluster.method.memberUpdate,
      { ID: BigInt(`0x${id}`), peerURLs: [peerUrl] },
      changeTimeoutMs,
    );
  }

  async moveLeader(at: Endpoint, toId: string): Promise<void> {
    await this.#call(at, Maintenance.method.moveLeader, { targetID: BigInt(`0x${toId}`) }, changeTimeoutMs);
  }

  async defragment(at: Endpoint): Promise<Defragmentation> {
    const outcome = await this.#defragmentations.joinOrStart(at.address, async () => {
      await this.#call(at, Maintenance.method.defragment, {}, longRpcTimeoutMs);
    });
    if (!outcome.isOver || outcome.error === undefined) return outcome;
    const { error } = outcome;
    // This or another member is defragmenting already, or the member is down. The next reconcile retries.
    const shouldRetry =
      error instanceof MemberError &&
      (error.text.includes("another defragmentation") || error.code === codes.unavailable);
    if (shouldRetry) return { isOver: false };
    return { isOver: true, problem: reasonOf(error) };
  }

  hashKv(at: Endpoint): Promise<string | undefined> {
    return this.#hashes.of(at.address, async () => {
      const found = await this.#call(at, Maintenance.method.hashKV, {}, longRpcTimeoutMs);
      return [found.hashRevision, found.compactRevision, found.hash].join("/");
    });
  }

  hashAll(key: string, members: ReadonlyMap<string, Endpoint>): ReturnType<Members["hashAll"]> {
    const requestHash = async (member: string, revision: number) => {
      const at = must(members.get(member), "only the given members are asked");
      const found = await this.#call(
        at,
        Maintenance.method.hashKV,
        { revision: BigInt(revision) },
        longRpcTimeoutMs,
      );
      // etcd 3.5 has no hashRevision.
      const hashed = found.hashRevision || (found.header?.revision ?? 0n);
      return { revision: Number(hashed), compactRevision: Number(found.compactRevision), hash: found.hash };
    };
    return this.#comparisons.of(key, () =>
      hashAll([...members.keys()], requestHash, () => sleep(hashRetryDelayMs)),
    );
  }

  async fenceWrites(at: Endpoint, ttlSeconds: number): Promise<number> {
    const { header } = await this.#call(
      at,
      Archive.method.fence,
      { ttlSeconds: BigInt(ttlSeconds) },
      changeTimeoutMs,
    );
    return Number(header?.revision ?? 0n);
  }

  async disarm(at: Endpoint, id: string, alarm: "NOSPACE" | "CORRUPT"): Promise<void> {
    const action = AlarmRequest_AlarmAction.DEACTIVATE;
    const message = { action, memberID: BigInt(`0x${id}`), alarm: AlarmType[alarm] };
    await this.#call(at, Maintenance.method.alarm, message, changeTimeoutMs);
  }

  async readAuth(at: Endpoint): Promise<AuthState> {
    const state = await this.#auth.read(at);
    const authenticatedAs = state.isEnabled ? this.#connection(at).session.user : undefined;
    return { ...state, ...(authenticatedAs === undefined ? {} : { authenticatedAs }) };
  }

  async changeAuth(at: Endpoint, change: AuthChange, password?: string): Promise<void> {
    await this.#auth.change(at, change, password);
    if (change.kind !== "SetPassword") return;
    // Credentials that were rejected before may be accepted now.
    const [first] = at.logins ?? [];
    if (change.user !== first?.name) return;
    for (const { session } of this.#connections.values()) {
      if (session.user !== first.name) session.reset();
    }
  }

  close(): void {
    for (const { channel } of this.#connections.values()) channel.close();
    this.#connections.clear();
  }

  async #call<I extends DescMessage, O extends DescMessage>(
    at: Endpoint,
    method: DescMethodUnary<I, O>,
    message: MessageInitShape<I>,
    timeoutMs: number,
  ): Promise<MessageShape<O>> {
    const { channel, session } = this.#connection(at);
    const send = (headers: Headers) =>
      channel.unary(methodOf(method), message, { headers: { ...headers, ...operatorHeaders }, timeoutMs });
    const authenticate = (login: Login) =>
      this.#connection(at.loginAt ?? at).channel.unary(methodOf(Auth.method.authenticate), login, {
        timeoutMs: probeTimeoutMs,
      });
    return session.call(send, authenticate).catch((error: unknown) => {
      if (!(error instanceof RequestError)) throw error;
      throw new MemberError(error.code, error.details, `${error.method} at ${at.address}`);
    });
  }

  #connection(at: Endpoint): Connection {
    // Changed credentials need a new connection. The old one is evicted later, as least recently used.
    const key = keyOf(at);
    const nowMs = this.#clock.nowMs();
    const connection = this.#connections.get(key) ?? {
      channel: channelTo(at),
      session: new Session(at.logins ?? [], { fallsBack: true }),
      release: new ReleaseCache(realClock),
      history: new HistoryCache(realClock),
      usedAtMs: nowMs,
    };
    connection.usedAtMs = nowMs;
    // The most recently used connections come last.
    this.#connections.delete(key);
    this.#connections.set(key, connection);
    for (const [oldest, unused] of this.#connections) {
      if (this.#connections.size <= connectionsMax && nowMs - unused.usedAtMs <= idleMsMax) break;
      unused.channel.close();
      this.#connections.delete(oldest);
    }
    return connection;
  }
}

function channelTo({ address, tls, run }: Endpoint): Channel {
  const pair = tls?.certPem ? { cert: tls.certPem, key: tls.keyPem } : {};
  return new Channel(`${tls === undefined ? "http" : "https"}://${address}`, {
    tls: tls && { pem: { ...pair, ca: tls.caPem }, serverName: tls.serverName },
    options: {
      // A Pod's address is never behind a proxy, but the source of a migration may be.
      ...(run !== undefined && { "grpc.enable_http_proxy": 0 }),
      "grpc.enable_retries": 0,
      "grpc.max_receive_message_length": 4 << 20,
      // Requests fail fast between reconnect attempts, so a short backoff detects a restarted member sooner.
      "grpc.initial_reconnect_backoff_ms": 200,
      "grpc.max_reconnect_backoff_ms": 200,
      // The members of a migration's source cluster are reached by DNS name, and their Pod IPs can change.
      "grpc.dns_min_time_between_resolutions_ms": 2_000,
    },
  });
}

function keyOf({ address, tls, logins = [] }: Endpoint): string {
  if (tls === undefined && logins.length === 0) return address;
  const secrets = JSON.stringify([tls, logins]);
  return `${address} ${createHash("sha256").update(secrets).digest("hex")}`;
}

function hex(id: bigint): string {
  return id.toString(16);
}

/**
 * Describes an error with a text that is the same for the same cause. The text goes into a status, and gRPC's own messages
 * contain durations that would change it on every reconcile.
 */
export function reasonOf(error: unknown): string {
  if (!(error instanceof MemberError)) return error instanceof Error ? error.message : String(error);
  if (error.code === codes.deadlineExceeded) return `no response within ${probeTimeoutMs / 1000} s`;
  if (error.code === codes.unavailable) return "it is unreachable";
  return error.text;
}

/**
 * Parses the alarms in the errors of a Status response, such as "memberID:123 alarm:NOSPACE ". The text omits a member ID of 0,
 * which means that no particular member is blamed.
 */
export function alarmsOf(errors: readonly string[]): MemberList["alarms"] {
  return errors.flatMap((text) => {
    const [, memberId = "0", alarm] = /^(?:memberID:(\d+)\s+)?alarm:(\w+)/.exec(text) ?? [];
    return alarm === undefined ? [] : [{ memberId: hex(BigInt(memberId)), alarm }];
  });
}
