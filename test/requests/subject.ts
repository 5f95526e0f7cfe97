// A server under test for generated requests. It is prepared for each request and cleaned up afterwards, so that no
// request blocks later ones (an alarm, a held lock) or makes them depend on time (a short lease).
import { must } from "../../node/lib/assert.ts";
import { type Method, services } from "../../node/wire/services.ts";
import { TestClient } from "../conformance/client.ts";
import type { InputMessage, Message } from "../conformance/messages.ts";
import { type Reply, type Request, Sender } from "./send.ts";

/** With "anybody", authentication is off. The others need `enableAuth`. */
export const callers = ["anybody", "no token", "user", "root"] as const;
export type Caller = (typeof callers)[number];

const lastingLeases = [1n, 2n];
const { cluster, lease, lock, election, maintenance, auth } = services;
const usesLearner: readonly Method[] = [cluster.memberUpdate, cluster.memberRemove, cluster.memberPromote];
const isIn = (method: Method, service: object): boolean => Object.values(service).includes(method);

export class Subject {
  readonly #client: TestClient;
  readonly #peers: readonly TestClient[];
  readonly #sender: Sender;
  readonly #tokens = new Map<Caller, string>();
  #self = 0n;
  #learnerCount = 0;

  /** `peerEndpoints` are the client endpoints of the cluster's other members. */
  constructor(endpoint: string, peerEndpoints: readonly string[] = []) {
    this.#client = new TestClient(endpoint, 60_000);
    this.#peers = peerEndpoints.map((peer) => new TestClient(peer, 60_000));
    this.#sender = new Sender(endpoint);
  }

  /** Replaces the keys by a few small ones with some history. Returns the revision. */
  async reset(): Promise<bigint> {
    await this.#restoreLeases();
    await this.#call("DeleteRange", { key: "\0", range_end: "\0" });
    await this.#forgetHistory();
    await this.#call("Put", { key: "b", value: "b", lease: 1n });
    const { header } = await this.#call("Put", { key: "c", value: "c" });
    this.#self = (header as Message)["member_id"] as bigint;
    return (header as Message)["revision"] as bigint;
  }

  /** Enables authentication, with root and a user who may read and write the keys from "a" to before "c". */
  async enableAuth(): Promise<void> {
    for (const name of ["root", "user"]) {
      await this.#call("UserAdd", { name, password: "secret" });
      if (name === "user") await this.#call("RoleAdd", { name });
      await this.#call("UserGrantRole", { user: name, role: name });
    }
    const perm = { permType: "READWRITE", key: "a", range_end: "c" };
    await this.#call("RoleGrantPermission", { name: "user", perm });
    await this.#enableAndLogIn();
  }

  async send(request: Request, caller: Caller): Promise<Reply> {
    const { method } = request;
    const learner = usesLearner.includes(method) ? await this.#addLearner() : 12_345n;
    const reply = await this.#sender.send(request, { self: this.#self, learner }, this.#tokens.get(caller));
    if (method === auth.authDisable && caller === "root") await this.#enableAndLogIn();
    if (isIn(method, cluster)) await this.#removeLearners();
    if (method === maintenance.alarm) await this.#disarm();
    if (isIn(method, lease)) await this.#restoreLeases();
    // These create keys that would block the next request, with server-chosen leases.
    if (isIn(method, lock) || isIn(method, election)) await this.reset();
    return reply;
  }

  /** Returns a text that is equal for servers with the same keys and history. */
  async hashKv(): Promise<string> {
    // The response of etcd 3.5 has no hash_revision.
    const { hash, header } = await this.#call("HashKV", {});
    return `${hash} at revision ${(header as { readonly revision: bigint }).revision}`;
  }

  /** Logs in again, as after a restart. */
  async logIn(): Promise<void> {
    this.#tokens.clear();
    for (const name of ["user", "root"] as const) {
      const { token } = await this.#call("Authenticate", { name, password: "secret" });
      this.#tokens.set(name, token as string);
    }
  }

  /** A cluster rejects membership changes until its members have been connected for some seconds. */
  async canChangeMembers(): Promise<boolean> {
    const request = { peerURLs: ["unix://learner:0"], isLearner: true };
    const { member } = await this.#call("MemberAdd", request, /unhealthy cluster/);
    await this.#removeLearners();
    return member !== undefined;
  }

  close(): void {
    for (const client of [this.#client, ...this.#peers]) client.close();
    this.#sender.close();
  }

  async #enableAndLogIn(): Promise<void> {
    const outcome = await this.#client.call("AuthStatus", {});
    if (outcome.ok && outcome.response["enabled"] !== true) this.#tokens.clear();
    await this.#call("AuthEnable", {});
    await this.logIn();
  }

  async #forgetHistory(): Promise<void> {
    const { header } = await this.#call("Put", { key: "a", value: "a" });
    // The response of HashKV at this revision changes when the compaction finishes, so wait for that.
    await this.#call("Compact", { revision: (header as Message)["revision"] as bigint, physical: true });
  }

  async #restoreLeases(): Promise<void> {
    const ids = (await this.#list("LeaseLeases", "leases")).map(({ ID }) => ID as bigint);
    for (const ID of ids.filter((id) => !lastingLeases.includes(id))) {
      await this.#call("LeaseRevoke", { ID }, /lease not found/);
    }
    for (const ID of lastingLeases.filter((id) => !ids.includes(id))) {
      await this.#call("LeaseGrant", { ID, TTL: 9000 });
    }
  }

  async #disarm(): Promise<void> {
    for (const alarm of await this.#list("Alarm", "alarms")) {
      await this.#call("Alarm", { ...alarm, action: "DEACTIVATE" });
    }
  }

  /** Uses a new URL each time, because a member ID is derived from the URL and the current second and cannot be reused. */
  async #addLearner(): Promise<bigint> {
    const peerURLs = [`unix://learner:${++this.#learnerCount}`];
    const { member } = await this.#call("MemberAdd", { peerURLs, isLearner: true });
    await this.#untilAllApplied();
    return must((member as Message)["ID"], "a new member has an id") as bigint;
  }

  async #removeLearners(): Promise<void> {
    await this.#untilAllApplied();
    for (const { ID, isLearner } of await this.#list("MemberList", "members")) {
      if (isLearner !== true) continue;
      await this.#call("MemberRemove", { ID });
      await this.#untilAllApplied();
    }
  }

  /**
   * A follower can apply a membership change before the leader does. Until then, Raft's leader silently drops the next
   * change, and etcd waits for it without a time limit.
   */
  async #untilAllApplied(): Promise<void> {
    for (const client of [this.#client, ...this.#peers]) {
      await this.#call("Range", { key: "a" }, undefined, client);
    }
  }

  async #list(method: string, field: string): Promise<readonly Message[]> {
    return ((await this.#call(method, {}))[field] ?? []) as readonly Message[];
  }

  /** Sends a request as root. Throws unless it succeeds or fails with the `tolerated` text. */
  async #call(
    method: string,
    request: InputMessage,
    tolerated?: RegExp,
    client = this.#client,
  ): Promise<Message> {
    const token = this.#tokens.get("root");
    const outcome = await client.call(method, request, token === undefined ? {} : { token });
    if (outcome.ok) return outcome.response;
    if (tolerated?.test(outcome.text) === true) return {};
    throw new Error(`${method} failed with code ${outcome.code}: ${outcome.text}`);
  }
}
