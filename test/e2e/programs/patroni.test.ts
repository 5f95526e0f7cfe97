// Patroni manages a PostgreSQL cluster through a member with authentication enabled. Its user has only the permissions
// that docs/guides/patroni.md lists.
import assert from "node:assert/strict";
import { chmod, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { type Member, start } from "../../tools/member.ts";
import { subject } from "../support/mode.ts";
import { asRoot, enableAccounts } from "./accounts.ts";
import { type ListedNode, PatroniNode } from "./patroni-node.ts";

/** These timeouts are generous, and only catch hangs. */
const waitTimeoutMs = 300_000;
const readyTimeoutMs = 120_000;
/** On a busy machine, authentication at the default bcrypt cost could exceed Patroni's timeout. */
const cheapLogins = ["--bcrypt-cost", "4"];
const account = { user: "patroni", password: "of-patroni", prefixes: ["/service/demo/"] };

test("Patroni with a password switches over, gets new tokens after a member restart, and fails over", async (t) => {
  const dir = await mkdtemp(join(tmpdir(), "patroni-test-"));
  const dataDir = join(dir, "member");
  let member: Member = await start({ kind: subject, dataDir, flags: cheapLogins, readyTimeoutMs });
  const nodes: PatroniNode[] = [];
  let hasPassed = false;
  t.after(async () => {
    if (!hasPassed)
      for (const node of nodes) console.log(`the end of the log of ${node.name}:\n${node.log()}`);
    await Promise.all(nodes.map((node) => node.kill()));
    await member.stop();
    await rm(dir, { recursive: true, force: true });
  });
  await enableAccounts(member, [account]);
  await chmod(dir, 0o755);
  for (const name of ["one", "two"])
    nodes.push(await PatroniNode.create({ name, endpoint: member.endpoint, account, dir }));
  for (const node of nodes) node.start();

  const [first, second] = await rolesOf(nodes);
  await first.query("create table kept (value int primary key)");
  await first.ctl("switchover", "--leader", first.name, "--candidate", second.name, "--force");
  await eventually("the nodes swap roles", async () => (await rolesOf(nodes))[0] === second, waitTimeoutMs);

  // Simple tokens are lost when the member restarts. After the restart the member issues JSON Web Tokens.
  const { ports } = member;
  await member.stop();
  const secretFile = join(dir, "secret");
  await writeFile(secretFile, "of the members");
  const flags = [...cheapLogins, "--auth-token", `jwt,sign-method=HS256,priv-key=${secretFile},ttl=5m`];
  member = await start({ kind: subject, dataDir, ports, flags, readyTimeoutMs });
  await eventually(
    "both nodes authenticate again",
    async () => (await logins(member)) >= nodes.length,
    waitTimeoutMs,
  );

  // Adding a user changes the auth revision, which invalidates the issued tokens.
  await asRoot(member, "user", "add", "somebody", "--no-password");
  await eventually("a row is on both", () => hasRowOnBoth(nodes), waitTimeoutMs);
  const [leader, survivor] = await rolesOf(nodes);
  await leader.kill();
  const insert = "insert into kept values (2) returning (select count(*) from kept)";
  const before = await eventually(
    "the surviving node accepts writes",
    () => attempt(survivor, insert),
    waitTimeoutMs,
  );
  assert.equal(before, "1", "the row was kept");
  assert.doesNotMatch(await readFile(member.logFile, "utf8"), /"level":"(error|dpanic|panic|fatal)"/);
  hasPassed = true;
});

/** Waits until there is a leader and a streaming replica, and returns both. */
function rolesOf(nodes: readonly PatroniNode[]): Promise<readonly [PatroniNode, PatroniNode]> {
  return eventually(
    "one node leads and the other follows",
    async () => {
      const listed = await must(nodes[0], "there are nodes").nodes();
      const leader = nodes.find((node) => leads(node, listed));
      const replica = nodes.find(({ name }) =>
        listed.some((one) => one.name === name && one.state === "streaming"),
      );
      return leader !== undefined && replica !== undefined && ([leader, replica] as const);
    },
    waitTimeoutMs,
  );
}

function leads({ name }: PatroniNode, listed: readonly ListedNode[]): boolean {
  return listed.some((one) => one.name === name && one.role === "leader" && one.state === "running");
}

/** Inserts on every attempt, because a leader that has lost its lease accepts no writes until it gets a new one. */
async function hasRowOnBoth(nodes: readonly PatroniNode[]): Promise<boolean> {
  const [leader, replica] = await rolesOf(nodes);
  await attempt(leader, "insert into kept values (1) on conflict do nothing");
  return (await attempt(replica, "select value from kept")) === "1";
}

/** Returns undefined if the query fails. The node's log has the reason. */
function attempt(node: PatroniNode, sql: string): Promise<string | undefined> {
  return node.query(sql).catch(() => undefined);
}

/** Returns the number of successful Authenticate requests since the member started. */
async function logins({ clientUrl }: Member): Promise<number> {
  const text = await (await fetch(`${clientUrl}/metrics`)).text();
  const labels = ['grpc_method="Authenticate"', 'grpc_code="OK"'];
  const isCount = (line: string) => line.startsWith("grpc_server_handled_total{");
  const line = text.split("\n").find((one) => isCount(one) && labels.every((label) => one.includes(label)));
  return Number(line?.split(" ").at(-1) ?? 0);
}
