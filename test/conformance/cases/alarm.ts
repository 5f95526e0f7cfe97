// Which requests each alarm blocks, and how alarms are identified. Every response is compared with etcd's.
import type { InputMessage, Message } from "../messages.ts";
import { type Case, CaseFailure, type CaseRun } from "./run.ts";

const resourceExhausted = 8;
const dataLoss = 15;
const noSpace = "etcdserver: mvcc: database space exceeded";
const corrupt = "etcdserver: corrupt cluster";

const put = (key: string): InputMessage => ({ request_put: { key, value: "1" } });
const range = (key: string): InputMessage => ({ request_range: { key } });
const remove = (key: string): InputMessage => ({ request_delete_range: { key } });
const missing: InputMessage = { key: "a", target: "VERSION", result: "EQUAL", version: 0 };

/** One request of every kind that a single member serves. */
const requests: readonly (readonly [string, InputMessage])[] = [
  ["Range", { key: "a" }],
  ["Range", { key: "a", serializable: true }],
  ["Range", { key: "a", range_end: "z", count_only: true }],
  ["Put", { key: "a", value: "2" }],
  ["Put", { key: "" }],
  ["Txn", {}],
  ["Txn", { success: [range("a")] }],
  ["Txn", { success: [{ request_txn: { success: [range("a")] } }] }],
  ["Txn", { success: [put("a")] }],
  ["Txn", { compare: [missing], success: [put("a")], failure: [range("a")] }],
  ["Txn", { success: [{ request_txn: { failure: [put("a")] } }] }],
  ["Txn", { success: [remove("c")] }],
  ["DeleteRange", { key: "b" }],
  ["DeleteRange", { key: "none" }],
  ["LeaseGrant", { TTL: 5_000, ID: 7_003 }],
  ["LeaseRevoke", { ID: 7_001 }],
  ["LeaseRevoke", { ID: 1 }],
  ["LeaseTimeToLive", { ID: 7_002, keys: true }],
  ["LeaseLeases", {}],
  ["Compact", { revision: 3 }],
  ["HashKV", {}],
  ["Status", {}],
  ["MemberList", { linearizable: true }],
  ["Defragment", {}],
  ["Downgrade", { action: "VALIDATE", version: "3.5" }],
  ["Alarm", {}],
];

async function sendAllUnderAlarms(t: CaseRun, alarms: readonly string[]): Promise<void> {
  for (const key of ["a", "b", "c"]) await t.put(key, "1");
  for (const ID of [7_001, 7_002]) await t.ok("LeaseGrant", { TTL: 5_000, ID });
  await t.put("leased", "1", { lease: 7_002 });
  for (const alarm of alarms) await t.ok("Alarm", { action: "ACTIVATE", memberID: 5, alarm });
  const watch = t.watch();
  watch.create({ key: "a", start_revision: 2 });
  await watch.next({ created: true });
  await watch.next({ events: [{ kv: { key: "a" } }] });
  const stream = t.keepAlive();
  stream.send({ ID: 7_002 });
  await stream.next({ TTL: 5_000 });
  for (const [method, request] of requests) {
    if (alarms.length > 1 && (method === "Status" || method === "Alarm"))
      await expectListed(t, method, alarms);
    else await t.call(method, request);
  }
  // The hash covers the members' ports, so its value differs between the two clusters.
  if (!(await t.callUnrecorded("Hash", {})).ok)
    throw new CaseFailure("Hash must succeed regardless of alarms");
  for (const alarm of alarms) await t.ok("Alarm", { action: "DEACTIVATE", memberID: 5, alarm });
  await t.put("a", "3");
}

/** Checks the listed alarms in any order, because etcd lists them in the random order of a Go map. */
async function expectListed(
  t: CaseRun,
  method: "Status" | "Alarm",
  alarms: readonly string[],
): Promise<void> {
  const outcome = await t.callUnrecorded(method, {});
  if (!outcome.ok) throw new CaseFailure(`${method} failed: ${outcome.text}`);
  const textOf = ({ memberID, alarm }: Message) => `memberID:${memberID} alarm:${alarm} `;
  const { errors = [], alarms: raised = [] } = outcome.response;
  const listed =
    method === "Status" ? (errors as readonly string[]) : (raised as readonly Message[]).map(textOf);
  const expected = alarms.map((alarm) => textOf({ memberID: 5n, alarm }));
  if (listed.toSorted().join() !== expected.toSorted().join()) {
    throw new CaseFailure(`${method} lists ${listed.join()}, expected ${expected.join()}`);
  }
}

export const alarmCases: readonly Case[] = [
  {
    name: "NOSPACE rejects requests that add data, and allows all others",
    isFresh: true,
    run: (t) => sendAllUnderAlarms(t, ["NOSPACE"]),
  },
  {
    name: "CORRUPT rejects writes, and allows reads",
    isFresh: true,
    run: (t) => sendAllUnderAlarms(t, ["CORRUPT"]),
  },
  {
    name: "with both alarms active, a write fails with the corruption error",
    isFresh: true,
    run: (t) => sendAllUnderAlarms(t, ["NOSPACE", "CORRUPT"]),
  },
  {
    name: "an alarm activated without a member ID is disarmed only without a member ID",
    isFresh: true,
    async run(t) {
      for (const [alarm, code, text] of [
        ["NOSPACE", resourceExhausted, noSpace],
        ["CORRUPT", dataLoss, corrupt],
      ] as const) {
        await t.ok("Alarm", { action: "ACTIVATE", alarm }, { alarms: [{ memberID: undefined, alarm }] });
        await t.ok("Status", {}, { errors: [`alarm:${alarm} `] });
        await t.fails("Put", { key: "a", value: "1" }, code, text);
        await t.ok("Alarm", { action: "DEACTIVATE", memberID: 5, alarm }, { alarms: undefined });
        await t.ok("Alarm", { action: "DEACTIVATE" }, { alarms: undefined });
        await t.fails("Put", { key: "a", value: "1" }, code, text);
        await t.ok("Alarm", { action: "DEACTIVATE", alarm }, { alarms: [{ memberID: undefined, alarm }] });
        await t.put("a", "1");
      }
    },
  },
  {
    name: "an alarm is listed once, and is disarmed only by its member ID and type",
    isFresh: true,
    async run(t) {
      await t.ok("Alarm", { action: "ACTIVATE", memberID: 5, alarm: "NONE" }, { alarms: undefined });
      for (const _ of [1, 2]) {
        await t.ok("Alarm", { action: "ACTIVATE", memberID: 5, alarm: "NOSPACE" }, { alarms: [{}] });
      }
      await t.ok("Status", {}, { errors: ["memberID:5 alarm:NOSPACE "] });
      for (const vague of [{ alarm: "NOSPACE" }, { memberID: 5 }, { memberID: 5, alarm: "CORRUPT" }]) {
        await t.ok("Alarm", { action: "DEACTIVATE", ...vague }, { alarms: undefined });
      }
      await t.ok("Alarm", { action: "GET", alarm: "CORRUPT" }, { alarms: undefined });
      await t.ok("Alarm", { action: "GET", alarm: "NOSPACE" }, { alarms: [{ alarm: "NOSPACE" }] });
      await t.ok("Alarm", { action: "DEACTIVATE", memberID: 5, alarm: "NOSPACE" }, { alarms: [{}] });
      await t.ok("Alarm", {}, { alarms: undefined });
    },
  },
  {
    name: "an unknown alarm type blocks no requests",
    isFresh: true,
    async run(t) {
      await t.ok("Alarm", { action: "ACTIVATE", memberID: 5, alarm: 7 }, { alarms: [{ memberID: 5 }] });
      await t.call("Status", {});
      await t.put("a", "1");
      await t.ok("Alarm", { action: "DEACTIVATE", memberID: 5, alarm: 7 }, { alarms: [{}] });
    },
  },
  {
    name: "the quota counts puts in nested transactions",
    flags: ["--quota-backend-bytes=1000000"],
    async run(t) {
      const value = "x".repeat(1_100_000);
      const nested = { success: [{ request_put: { key: "a", value } }] };
      await t.fails("Txn", { success: [{ request_txn: nested }] }, resourceExhausted, noSpace);
      await t.eventually("the alarm is raised", async () => {
        const outcome = await t.callUnrecorded("Alarm", {});
        return outcome.ok && outcome.response["alarms"] !== undefined;
      });
      await t.fails("Put", { key: "a", value: "1" }, resourceExhausted, noSpace);
    },
  },
];
