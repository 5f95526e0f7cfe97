// Shows where the time goes while a cluster forms and heals: the operator's actions, and the start of every member.
import assert from "node:assert/strict";
import { before, type TestContext, test } from "node:test";
import {
  applyObjects,
  firstCluster,
  kubectl,
  memberNames,
  podNames,
  pods,
  status,
  untilReady,
} from "./first-cluster.ts";
import { installOperator } from "./install.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";

before(() => installOperator());

type TimelineEntry = readonly [atMs: number, text: string];

async function logOf(...args: readonly string[]): Promise<TimelineEntry[]> {
  const lines = (await kubectl("logs", "--timestamps", ...args)).split("\n").filter(Boolean);
  return lines.map((line) => [
    Date.parse(line.slice(0, line.indexOf(" "))),
    line.slice(line.indexOf(" ") + 1),
  ]);
}

/** Waits for three voters and Ready, and then prints what has happened since the change. */
async function timeline(
  t: TestContext,
  what: string,
  change: () => Promise<unknown>,
  isDone = async () => true,
) {
  const startMs = Date.now();
  const sinceMs = performance.now();
  await change();
  await untilReady(t, what, sinceMs, async () => (await isDone()) && (await status("votingMembers")) === "3");
  const entries: TimelineEntry[] = [];
  for (const [atMs, line] of await logOf("-n", operatorNamespace, "deployments/one-etcdlike-operator")) {
    const { msg, kind, action, member, error } = JSON.parse(line) as Readonly<Record<string, unknown>>;
    entries.push([atMs, ["operator:", msg, kind ?? action, member, error].filter(Boolean).join(" ")]);
  }
  for (const name of podNames(await pods())) {
    const log = await logOf("-n", namespace, name);
    const [first, ready] = [log[0], log.find(([, line]) => line.includes("ready to serve client requests"))];
    assert.ok(first !== undefined && ready !== undefined, `${name} has started`);
    entries.push([first[0], `${name}: first log line`], [ready[0], `${name}: serves`]);
  }
  for (const [atMs, text] of entries
    .filter(([atMs]) => atMs >= startMs)
    .sort(([one], [other]) => one - other))
    t.diagnostic(`${((atMs - startMs) / 1000).toFixed(1).padStart(5)} s  ${text}`);
}

test("prints the timeline of a cluster's bootstrap", (t) =>
  timeline(t, "three members", () => applyObjects(firstCluster())));

test("prints the timeline of a replacement after a Pod and its PVC are deleted", async (t) => {
  const [victim = ""] = podNames(await pods());
  const remove = () =>
    kubectl("delete", `pvc/data-${victim}`, `pod/${victim}`, "-n", namespace, "--wait=false");
  await timeline(t, "a replacement", remove, async () => !(await memberNames()).includes(victim));
});
