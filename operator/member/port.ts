// The port to the members: the part of etcd's API that the operator uses. The adapter is grpc-members.ts.
import type { AuthChange, AuthState } from "../model/accounts.ts";
import type { HashResult, Login, MemberAccess, MemberList, Probe } from "../model/observation.ts";

/** A member's report about itself. The member list is there only if the member has a quorum. */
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
  /** Identifies one run of the container: another run at the same address may be of another release. */
  readonly run?: string;
  readonly tls?: MemberAccess & {
    /**
     * The name that the member's certificate must have. It is needed because Pods are reached by addresses, which are
     * in no certificate.
     */
    readonly serverName: string;
  };
  /** The users to sign in as while authentication is enabled: the first that the member accepts counts. */
  readonly logins?: readonly Login[];
  /** The voter to authenticate at, if this member is a learner. A token is valid on every member. */
  readonly loginAt?: Endpoint;
}

export type Defragmentation =
  | { readonly isOver: false }
  /** `problem` says why the defragmentation has failed. */
  | { readonly isOver: true; readonly problem?: string };

export interface Members {
  /** Asks one member about itself. When the member does not answer, this resolves, too, and the probe says so. */
  probeMember(at: Endpoint): Promise<ProbeResult>;
  addLearner(at: Endpoint, peerUrl: string): Promise<void>;
  promote(at: Endpoint, id: string): Promise<void>;
  remove(at: Endpoint, id: string): Promise<void>;
  updatePeerUrl(at: Endpoint, id: string, peerUrl: string): Promise<void>;
  /** Only the leader accepts this. */
  moveLeader(at: Endpoint, toId: string): Promise<void>;
  /** Starts a defragmentation, or finds the one that is running, and waits some seconds for its end. */
  defragment(at: Endpoint): Promise<Defragmentation>;
  /** Returns the hash of the member's keys, with the revisions that belong to it. Undefined while it is not known. */
  hashKv(at: Endpoint): Promise<string | undefined>;
  /**
   * Hashes the keys of all these members at one revision. Resolves to undefined while that runs: ask again with the same
   * `key`. A learner that serves no hashes is left out.
   */
  hashAll(
    key: string,
    members: ReadonlyMap<string, Endpoint>,
  ): Promise<ReadonlyMap<string, HashResult> | undefined>;
  /** Makes the member reject client writes for this time. Resolves to a revision that no acknowledged write exceeds. */
  fenceWrites(at: Endpoint, ttlSeconds: number): Promise<number>;
  /** Clears an alarm of a member. */
  disarm(at: Endpoint, id: string, alarm: "NOSPACE" | "CORRUPT"): Promise<void>;
  /** Reads all users and roles. Needs the role root while authentication is enabled. */
  readAuth(at: Endpoint): Promise<AuthState>;
  /** `password` is for a change that names a Secret. A change that was made before counts as made. */
  changeAuth(at: Endpoint, change: AuthChange, password?: string): Promise<void>;
}

/** The numbers of those gRPC codes that matter here. */
export const codes = { deadlineExceeded: 4, failedPrecondition: 9, unavailable: 14 } as const;

/** Thrown when a member refuses a request or does not answer. `text` is etcd's own text. */
export class MemberError extends Error {
  override readonly name = "MemberError";
  readonly code: number;
  readonly text: string;

  constructor(code: number, text: string, what: string) {
    super(`${what}: ${text} (code ${code})`);
    this.code = code;
    this.text = text;
  }

  /** True when the member is a learner, which serves hardly any request. */
  get isRejectedByLearner(): boolean {
    return this.text.includes("rpc not supported for learner");
  }

  /** True when a learner cannot be promoted because it has not caught up yet. */
  get isNotInSync(): boolean {
    return this.text.includes("in sync with leader");
  }

  /** True when the cluster refuses a change because not all voters are connected. */
  get isUnhealthyCluster(): boolean {
    return this.text.includes("unhealthy cluster") || this.text.includes("not enough started members");
  }

  /** True when an earlier attempt, whose answer was lost, has made the change already. */
  get isDoneAlready(): boolean {
    return (
      this.text.includes("member not found") ||
      this.text.includes("Peer URLs already exists") ||
      // An id is made from the peer URL and the current second, so a request that is repeated within that second gets
      // this answer.
      this.text.includes("member ID already exist") ||
      this.text.endsWith("can only promote a learner member")
    );
  }
}
