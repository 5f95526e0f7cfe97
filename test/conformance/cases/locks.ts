// Tests locks and elections. Blocking requests are left out of the transcript, because their responses race with those
// of the requests that unblock them.
import type { Outcome } from "../client.ts";
import type { InputMessage, Message } from "../messages.ts";
import type { Case, CaseRun } from "./run.ts";

const unknown = 2;
const sessionExpired = "mutex: session is expired";
const notLeader = "election: not leader";
const leaderMissing = `"leader" field must be provided`;

async function grant(t: CaseRun, ...ids: readonly number[]): Promise<void> {
  for (const ID of ids) await t.ok("LeaseGrant", { ID, TTL: 600 });
}

interface Waiting {
  readonly pending: Promise<Outcome>;
}

/** Starts a blocking request. Returns when there are `count` keys below its name. */
async function begin(t: CaseRun, method: string, request: InputMessage, count: number): Promise<Waiting> {
  const pending = t.callUnrecorded(method, request);
  const keys = { key: `${request["name"]}/`, range_end: `${request["name"]}0` };
  await t.eventually("a place in the queue", async () => {
    const found = await t.callUnrecorded("Range", keys);
    return found.ok && Number(found.response["count"] ?? 0) === count;
  });
  return { pending };
}

/** Returns the key in the response of a blocking request, or its error. */
async function keyOf({ pending }: Waiting): Promise<string> {
  const outcome = await pending;
  if (!outcome.ok) return `${outcome.code} ${outcome.text}`;
  const { key, leader } = outcome.response;
  return Buffer.from((key ?? (leader as Message)["key"]) as Uint8Array).toString();
}

export const lockCases: readonly Case[] = [
  {
    name: "a lock is granted to waiters in arrival order",
    async run(t) {
      await grant(t, 0x501, 0x502, 0x503);
      await t.ok("Lock", { name: "l", lease: 0x501 });
      await t.ok("Lock", { name: "l", lease: 0x501 });
      await t.ok("Range", { key: "l/501" }, { count: 1 });
      const second = await begin(t, "Lock", { name: "l", lease: 0x503 }, 2);
      const third = await begin(t, "Lock", { name: "l", lease: 0x502 }, 3);
      await t.ok("Unlock", { key: "l/501" });
      t.expect("the next one", await keyOf(second), "l/503");
      await t.ok("Range", { key: "l/", range_end: "l0" }, { count: 2 });
      await t.ok("LeaseRevoke", { ID: 0x503 });
      t.expect("the last one", await keyOf(third), "l/502");
      await t.ok("Unlock", { key: "l/502" });
      await t.ok("Unlock", { key: "l/502" });
    },
  },
  {
    name: "a lock needs a live lease",
    async run(t) {
      await grant(t, 0x511, 0x512);
      await t.fails("Lock", { name: "m", lease: 0x519 }, unknown, "etcdserver: requested lease not found");
      await t.fails("Unlock", {}, unknown, "etcdserver: key is not provided");
      await t.ok("Lock", { name: "m", lease: 0x511 });
      const waiting = await begin(t, "Lock", { name: "m", lease: 0x512 }, 2);
      await t.ok("LeaseRevoke", { ID: 0x512 });
      await t.ok("Unlock", { key: "m/511" });
      t.expect("a lock without a lease", await keyOf(waiting), `${unknown} ${sessionExpired}`);
    },
  },
  {
    name: "the first candidate leads and proclaims until it resigns",
    async run(t) {
      await grant(t, 0x521, 0x522);
      await t.fails("Leader", { name: "e" }, unknown, "election: no leader");
      const first = await t.ok("Campaign", { name: "e", lease: 0x521, value: "1" });
      const leader = first["leader"] as Message;
      await t.ok("Campaign", { name: "e", lease: 0x521, value: "2" }, { leader });
      await t.ok("Leader", { name: "e" });
      const next = await begin(t, "Campaign", { name: "e", lease: 0x522, value: "3" }, 2);
      await t.ok("Proclaim", { leader, value: "4" });
      await t.ok("Leader", { name: "e" });
      await t.fails("Proclaim", { leader: { ...leader, rev: 1 }, value: "5" }, unknown, notLeader);
      await t.ok("Resign", { leader: { ...leader, rev: 1 } });
      await t.ok("Resign", { leader });
      t.expect("the next leader", await keyOf(next), "e/522");
      await t.ok("Leader", { name: "e" });
      await t.fails("Proclaim", { leader }, unknown, notLeader);
      await t.fails("Proclaim", {}, unknown, leaderMissing);
      await t.fails("Resign", {}, unknown, leaderMissing);
    },
  },
  {
    name: "locks and elections run with the caller's permissions",
    flags: ["--bcrypt-cost", "4"],
    isFresh: true,
    async run(t) {
      await grant(t, 0x531);
      await t.ok("UserAdd", { name: "root", password: "secret" });
      await t.ok("UserGrantRole", { user: "root", role: "root" });
      await t.ok("UserAdd", { name: "ada", password: "first" });
      await t.ok("RoleAdd", { name: "r" });
      await t.ok("UserGrantRole", { user: "ada", role: "r" });
      const perm = { permType: "READWRITE", key: "a/", range_end: "a0" };
      await t.ok("RoleGrantPermission", { name: "r", perm });
      await t.ok("AuthEnable", {});
      for (const lease of [0, 0x531]) {
        await t.fails("Lock", { name: "a", lease }, unknown, "etcdserver: user name is empty");
      }
      await t.fails("Leader", { name: "a" }, unknown, "etcdserver: user name is empty");
      await t.authenticate("ada", "first");
      await t.fails("Lock", { name: "b", lease: 0x531 }, unknown, "etcdserver: permission denied");
      await t.fails("Campaign", { name: "b", lease: 0x531 }, unknown, "etcdserver: permission denied");
      await t.fails("Leader", { name: "b" }, unknown, "etcdserver: permission denied");
      await t.ok("Lock", { name: "a", lease: 0x531 });
      await t.ok("Leader", { name: "a" });
      await t.ok("Unlock", { key: "a/531" });
    },
  },
];
