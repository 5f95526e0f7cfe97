// Patroni keeps a PostgreSQL cluster together through a member with authentication enabled, as a user that may do no more
// than docs/operations/authentication.md says.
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

/** The limits only tell a hang from slowness. */
const waitTimeoutMs = 300_000;
const readyTimeoutMs = 120_000;
/** On a busy machine a login could otherwise take longer than Patroni waits. */
const cheapLogins = ["--bcrypt-cost", "4"];
const account = { user: "patroni", password: "of-patroni", prefixes: ["/service/demo/"] };

test("Patroni with a user and password: switchover, new tokens after a member's restart, failover", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "patroni-test-"));
  const dataDir = join(folder, "member");
  let member: Member = await start({ kind: subject, dataDir, flags: cheapLogins, readyTimeoutMs });
  const nodes: PatroniNode[] = [];
  let hasPassed = false;
  t.after(async () => {
    if (!hasPassed)
      for (const node of nodes) console.log(`the end of the log of ${node.name}:\n${node.log()}`);
    await Promise.all(nodes.map((node) => node.kill()));
    await member.stop();
    await rm(folder, { recursive: true, force: true });
  });
  await enableAccounts(member, [account]);
  await chmod(folder, 0o755);
  for (const name of ["one", "two"])
    nodes.push(await PatroniNode.create({ name, endpoint: member.endpoint, account, folder }));
  for (const node of nodes) node.start();

  const [first, second] = await rolesOf(nodes);
  await first.query("create table kept (value int primary key)");
  await first.ctl("switchover", "--leader", first.name, "--candidate", second.name, "--force");
  await eventually("they change places", async () => (await rolesOf(nodes))[0] === second, waitTimeoutMs);

  // Simple tokens are gone with the member. Afterwards it makes JSON Web Tokens.
  const { ports } = member;
  await member.stop();
  const secretFile = join(folder, "secret");
  await writeFile(secretFile, "of the members");
  const flags = [...cheapLogins, "--auth-token", `jwt,sign-method=HS256,priv-key=${secretFile},ttl=5m`];
  member = await start({ kind: subject, dataDir, ports, flags, readyTimeoutMs });
  await eventually("both sign in again", async () => (await logins(member)) >= nodes.length, waitTimeoutMs);

  // With a change of users these are out of date.
  await asRoot(member, "user", "add", "somebody", "--no-password");
  await eventually("a row is on both", () => hasRowOnBoth(nodes), waitTimeoutMs);
  const [leader, survivor] = await rolesOf(nodes);
  await leader.kill();
  const insert = "insert into kept values (2) returning (select count(*) from kept)";
  const before = await eventually(
    "the other one takes writes",
    () => attempt(survivor, insert),
    waitTimeoutMs,
  );
  assert.equal(before, "1", "the row was kept");
  assert.doesNotMatch(await readFile(member.logFile, "utf8"), /"level":"(error|dpanic|panic|fatal)"/);
  hasPassed = true;
});

/** The node that leads and the one that follows it, once there are both. */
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

/** A leader that lost its lease meanwhile takes no writes until it has another. */
async function hasRowOnBoth(nodes: readonly PatroniNode[]): Promise<boolean> {
  const [leader, replica] = await rolesOf(nodes);
  await attempt(leader, "insert into kept values (1) on conflict do nothing");
  return (await attempt(replica, "select value from kept")) === "1";
}

/** Returns undefined where it is refused; the node's log then says why. */
function attempt(node: PatroniNode, sql: string): Promise<string | undefined> {
  return node.query(sql).catch(() => undefined);
}

/** How many logins the running member has answered. */
async function logins({ clientUrl }: Member): Promise<number> {
  const text = await (await fetch(`${clientUrl}/metrics`)).text();
  const labels = ['grpc_method="Authenticate"', 'grpc_code="OK"'];
  const isCount = (line: string) => line.startsWith("grpc_server_handled_total{");
  const line = text.split("\n").find((one) => isCount(one) && labels.every((label) => one.includes(label)));
  return Number(line?.split(" ").at(-1) ?? 0);
}
