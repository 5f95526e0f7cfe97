// The part of etcd's API that the operator uses. grpc-members.ts implements it.
import type { AuthChange, AuthState } from "../model/accounts.ts";
import type { HashResult, Login, MemberAccess, MemberList, Probe } from "../model/observation.ts";

/** The result of probing a member. It includes the member list only if the member has quorum. */
export interface ProbeResult {
  readonly probe: Probe;
  readonly memberList?: MemberList;
  /** The auth token that the operator got from the member, if it needed one. */
  readonly token?: string;
}

/** A member's client address, and how to connect to it. Without `tls` the connection is in clear text. */
export interface Endpoint {
  /** The address as ADDRESS:PORT. */
  readonly address: string;
  /** The address of the member's metrics as ADDRESS:PORT. They are always in clear text. */
  readonly metricsAddress?: string;
  /** Whether the member takes steps near its quota, which its metrics count. */
  readonly compactsNearQuota?: boolean;
  /** Set only for a Pod. It changes when the container restarts, after which the same address may serve another release. */
  readonly run?: string;
  readonly tls?: MemberAccess & {
    /** The name that the member's certificate must contain. Pods are reached by IP addresses, which no certificate lists. */
    readonly serverName: string;
  };
  /** Credentials to try while authentication is enabled. The first that the member accepts is used. */
  readonly logins?: readonly Login[];
  /** The voter to authenticate at, if this member is a learner. A token is valid on every member. */
  readonly loginAt?: Endpoint;
}

export type Defragmentation =
  | { readonly isOver: false }
  /** `problem` says why the defragmentation has failed. */
  | { readonly isOver: true; readonly problem?: string };

export interface Members {
  /** Requests one member's status. If the member does not respond, this still resolves, with the error in the probe. */
  probeMember(at: Endpoint): Promise<ProbeResult>;
  /** Looks up the IP addresses of a host name. There are none if the lookup fails. */
  resolve(host: string): Promise<readonly string[]>;
  addLearner(at: Endpoint, peerUrl: string): Promise<void>;
  promote(at: Endpoint, id: string): Promise<void>;
  remove(at: Endpoint, id: string): Promise<void>;
  updatePeerUrl(at: Endpoint, id: string, peerUrl: string): Promise<void>;
  /** Transfers leadership. Only the leader accepts this request. */
  moveLeader(at: Endpoint, toId: string): Promise<void>;
  /** Starts a defragmentation, or joins the running one, and waits a few seconds for it to finish. */
  defragment(at: Endpoint): Promise<Defragmentation>;
  /** Returns the member's KV hash together with its revision and compacted revision. Undefined while it is not known. */
  hashKv(at: Endpoint): Promise<string | undefined>;
  /**
   * Computes the KV hashes of these members at one revision. Resolves to undefined while that runs: call again with the same
   * `key`. A learner that does not serve HashKV is omitted.
   */
  hashAll(
    key: string,
    members: ReadonlyMap<string, Endpoint>,
  ): Promise<ReadonlyMap<string, HashResult> | undefined>;
  /** Makes the member reject client writes for `ttlSeconds`. Resolves to a revision that no acknowledged write exceeds. */
  fenceWrites(at: Endpoint, ttlSeconds: number): Promise<number>;
  /** Disarms a member's alarm. */
  disarm(at: Endpoint, id: string, alarm: "NOSPACE" | "CORRUPT"): Promise<void>;
  /** Reads all users and roles. Needs the role root while authentication is enabled. */
  readAuth(at: Endpoint): Promise<AuthState>;
  /** Changes a user or role, idempotently. `password` is required if the change refers to a password Secret. */
  changeAuth(at: Endpoint, change: AuthChange, password?: string): Promise<void>;
}

/** The gRPC status codes that the operator checks for. */
export const codes = { deadlineExceeded: 4, failedPrecondition: 9, unavailable: 14 } as const;

/** Thrown when a member rejects a request or does not respond. `text` is etcd's error message. */
export class MemberError extends Error {
  override readonly name = "MemberError";
  readonly code: number;
  readonly text: string;

  constructor(code: number, text: string, what: string) {
    super(`${what}: ${text} (code ${code})`);
    this.code = code;
    this.text = text;
  }

  /** True when the member rejected the RPC because it is a learner. */
  get isRejectedByLearner(): boolean {
    return this.text.includes("rpc not supported for learner");
  }

  /** True when a learner cannot be promoted because it has not caught up yet. */
  get isNotInSync(): boolean {
    return this.text.includes("in sync with leader");
  }

  /** True when the cluster rejects a change because not all voters are connected. */
  get isUnhealthyCluster(): boolean {
    return this.text.includes("unhealthy cluster") || this.text.includes("not enough started members");
  }

  /** True when an earlier attempt, whose response was lost, has already made the change. */
  get isDoneAlready(): boolean {
    return (
      this.text.includes("member not found") ||
      this.text.includes("Peer URLs already exists") ||
      // A member ID is derived from the peer URL and the current second, so a request that is repeated within that second gets
      // this error.
      this.text.includes("member ID already exist") ||
      this.text.endsWith("can only promote a learner member")
    );
  }
}
