// Runs every command of `kubectl etcdlike` on three real nodes, against a cluster with mutual TLS, authentication and
// an encrypted archive. lost-node.test.ts covers the plugin's output about lost nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdir, readFile, stat, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { delimiter, join } from "node:path";
import { pipeline } from "node:stream";
import { after, afterEach, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createPki } from "../../node/common/pki/issuer.ts";
import { newIdentity } from "../../node/lib/age.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { Running } from "../e2e/support/command.ts";
import { type Minio, startMinio } from "../tools/minio.ts";
import { gatewayOf } from "./addresses.ts";
import { ClusterUnderTest } from "./cluster-under-test.ts";
import { kubectl } from "./first-cluster.ts";
import { adminKubeconfig } from "./harness.ts";
import { installOperator } from "./install.ts";
import { namespace } from "./namespaces.ts";
import {
  assertFails,
  asUser,
  finishWithInput,
  installPlugin,
  plugin,
  report,
  start,
  statusPage,
  statusText,
  untilProblem,
  userDir,
} from "./plugin-user.ts";
import { minutes, poll } from "./poll.ts";

const first = new ClusterUnderTest(namespace, "first");
const { identity, recipient } = await newIdentity();
const encryption = { recipients: [recipient], identitySecretRef: { name: "age" } };
const clusterRef = { name: "first" };
const mebibyte = 2 ** 20;
/** An escape sequence that would set a terminal's title. */
const titleSequence = "\u001b]0;planted\u0007";

let minio: Minio;
let s3: object;

before(async () => {
  await Promise.all([installOperator(), installPlugin()]);
  minio = await startMinio(gatewayOf("ipv4"));
});
after(() => minio?.stop());

const credentialDirs = async () =>
  (await readdir(userDir)).filter((name) => name.startsWith("etcdlike-scratch-"));
afterEach(async () => assert.deepEqual(await credentialDirs(), []));

const etcdctl = (words: string) => plugin(`etcdctl first -- ${words}`);
const valueAt = async (key: string) => (await etcdctl(`get ${key} --print-value-only`)).trim();
const put = async (key: string, value: string): Promise<number> =>
  JSON.parse(await plugin(`etcdctl first -o json -- put ${key}`, [value])).header.revision;
const memberNames = async () => (await statusPage()).members.map(({ name }) => name);

/** Returns the PID of the plugin's child process. kubectl execs the plugin, so both have the same PID. */
async function childOf({ child: { pid } }: Running): Promise<string> {
  return (await readFile(`/proc/${pid}/task/${pid}/children`, "utf8")).trim();
}

/** Each run of the plugin costs a second of CPU. */
function untilNoProblem(): Promise<void> {
  return first.until(
    "no problem is left",
    async () => (await statusPage()).problems.length === 0 || sleep(5_000, false),
  );
}

function untilArchived(revision: number): Promise<void> {
  return first.until(
    `revision ${revision} is archived`,
    async () => ((await first.cluster()).status?.archive?.lastRecoverableRevision ?? 0) >= revision,
  );
}

test("a missing cluster and a wrong name get clear errors", async () => {
  await assertFails("status", /namespace plugin has no EtcdLikeCluster;/);
  s3 = await first.useBucket(minio);
  await first.applySecret("age", { identity });
  await first.apply("EtcdLikeCluster", "first", {
    ...{
      replicas: 3,
      storage: { size: "1Gi" },
      auth: { enabled: true },
      tls: { client: { mode: "Mutual" } },
    },
    // At this level, members log every request.
    options: { quotaBackendBytes: 16 * mebibyte, logLevel: "debug" },
    spread: { mode: "Required", topologyKeys: ["kubernetes.io/hostname"] },
    template: { annotations: { "example.com/token": "planted-annotation" } },
    backup: { continuous: { destination: { s3 }, encryption } },
  });
  await first.apply("EtcdLikeRole", "shop", {
    clusterRef,
    permissions: [{ access: "ReadWrite", prefix: "shop/" }],
  });
  await first.apply("EtcdLikeUser", "shop", { clusterRef, roles: ["shop"] });
  await assertFails("status frist", /has no EtcdLikeCluster "frist"; it has: first/);
  await assertFails("status -o yaml", /--output must be json, not "yaml"/, 2);
  await assertFails("status --context=none", /no context "none"/);
  await assertFails("status --token=wrong --request-timeout=1ms", /no complete response within 1 ms/);
  await first.ready();
  await untilArchived(1);
});

test("status shows a healthy cluster on one page", async (t) => {
  await untilNoProblem();
  const text = await plugin("status");
  t.diagnostic(text);
  assert.match(
    text,
    /State: +Healthy\n.*Recovery window: +\d{4}-.* to \d{4}-.*Client TLS: +valid until.*No problems found/s,
  );
  assert.deepEqual(text.match(/(Leader|Follower) +Healthy/g)?.length, 3);
});

test("kubectl's flags choose the user, and a missing permission is named", async () => {
  const grant = async (name: string, verb: string, resource: string) => {
    await first.kubectl("create", "role", name, `--verb=${verb}`, `--resource=${resource}`);
    await first.kubectl("create", "rolebinding", name, `--role=${name}`, "--group=viewers");
  };
  const viewer = "--as=ann --as-group=viewers";
  await assertFails(
    `status first ${viewer}`,
    /user "ann" lacks the RBAC permission to get etcdlikeclusters \(API group etcdlike.io\) in namespace plugin/,
  );
  await grant("clusters", "get", "etcdlikeclusters");
  assert.match(
    await statusText(`first ${viewer}`),
    /State: +Healthy.*Not checked: etcdlikesnapshots: user "ann" lacks/s,
  );
  await assertFails(`etcdctl first ${viewer} -- get a`, /permission to get secrets in namespace plugin/);
  await grant("secrets", "get", "secrets");
  await assertFails(
    `etcdctl first ${viewer} -- get a`,
    /permission to get pods\/portforward in namespace plugin/,
  );
  await assertFails(`restart first ${viewer}`, /permission to patch etcdlikeclusters/);
});

test("a list of kubeconfigs is merged as kubectl does, and its proxy is used", async (t) => {
  const config = JSON.parse(await kubectl("config", "view", "--flatten", "-o", "json"));
  const { hostname, port } = new URL(config.clusters[0].cluster.server);
  let connections = 0;
  const proxy = createServer().on("connect", (_, client) => {
    connections++;
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(client, connect(Number(port), hostname), client, () => {});
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  config.clusters[0].cluster["proxy-url"] = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  config.contexts[0].context.namespace = namespace;
  const file = join(userDir, "proxied.kubeconfig");
  await writeFile(file, JSON.stringify(config));
  const KUBECONFIG = [join(userDir, "missing"), file, adminKubeconfig].join(delimiter);
  const { stdout, stderr } = await finishWithInput(
    asUser(["kubectl", "etcdlike", "etcdctl", "--", "put", "a", "1"], { KUBECONFIG }),
  );
  assert.equal(stdout, "OK\n", stderr);
  assert.ok(connections >= 4, `${connections} connections`);
  assert.match(await statusText(`--kubeconfig ${file}`), /plugin\/first/);
});

test("etcdctl gets the credentials through private files and environment variables, and the files are removed after a signal", async () => {
  assert.equal((await etcdctl("endpoint status")).trim().split("\n").length, 3);
  await assertFails("etcdctl first -- get", /get command needs one argument/, 128);
  await first.waitFor("elu/shop");
  await first.waitFor("elc/first", "BindingsReady");
  assert.equal(await plugin("etcdctl first --etcd-user shop -- put shop/a 1"), "OK\n");
  await assertFails("etcdctl first --etcd-user shop -- put a 2", /permission denied/);

  const lock = start("etcdctl first -- lock held");
  await lock.printed("held/");
  const [directory = ""] = (await credentialDirs()).map((name) => join(userDir, name));
  const modes = await Promise.all(
    [directory, join(directory, "tls.key")].map(async (path) => (await stat(path)).mode & 0o777),
  );
  assert.deepEqual(modes, [0o700, 0o600]);
  assert.equal(await readFile(`/proc/${await childOf(lock)}/cmdline`, "utf8"), "etcdctl\0lock\0held\0");
  lock.child.kill("SIGTERM");
  assert.equal((await lock.finished).code, 0);
  assert.equal(await etcdctl("get held --prefix"), "", "the ports stayed open until the lock was released");
});

test("a terminal gets escape sequences as text, and a pipe gets the exact bytes", async () => {
  await put("planted-key", `planted-value${titleSequence}`);
  assert.equal(await valueAt("planted-key"), `planted-value${titleSequence}`);
  const onTerminal = asUser([
    "script",
    "-qec",
    `kubectl etcdlike etcdctl -n ${namespace} -- get planted-key`,
    "/dev/null",
  ]);
  assert.equal(
    (await onTerminal.finished).stdout,
    "planted-key\r\nplanted-value\\u001b]0;planted\\u0007\r\n",
  );
  await first.patch({ fencedMembers: [titleSequence] });
  await untilProblem("Blocked", /names \\u001b\]0;planted\\u0007, which is not a member/);
  assert.match(await plugin("unfence first", [titleSequence]), /^Removed \\u001b\]0;planted\\u0007, which/);
});

test("console serves the cluster through a port forward to each member, and exits with the plugin", async () => {
  for (const flags of [[], ["--allow-writes"]]) {
    const running = start("console first --port 0 -o json", flags);
    const url = new URL(
      JSON.parse(
        await eventually(() =>
          running.child.exitCode === null ? /.*\n/.exec(running.stdout)?.[0] : assert.fail(running.stderr),
        ),
      ).url,
    );
    const callApi = async (name: string, body: object) => {
      const headers = {
        authorization: `Bearer ${url.searchParams.get("token")}`,
        "content-type": "application/json",
      };
      return (
        await fetch(new URL(`/api/${name}`, url), { method: "POST", headers, body: JSON.stringify(body) })
      ).text();
    };
    const overview = await callApi("overview", {});
    for (const name of await memberNames()) assert.ok(overview.includes(name), overview);
    await callApi("put", { key: "from-console", revision: 0, text: "yes", format: "text" });
    assert.equal(await valueAt("from-console"), flags.length === 0 ? "" : "yes");
    running.child.kill("SIGINT");
    assert.equal((await running.finished).code, 0, running.stderr);
    await assert.rejects(fetch(url));
  }
});

test("undo asks for confirmation, and reads compacted values from the encrypted archive", async () => {
  const revision = await put("app/a", "good");
  const mistake = await put("app/a", "bad");
  const undo = `undo first --prefix app/ --to-revision ${revision}`;
  const declined = await finishWithInput(start(undo), "n\n");
  assert.match(declined.stdout, /from the cluster's history.*change {2}app\/a/s);
  assert.deepEqual([declined.code, await valueAt("app/a")], [1, "bad"]);
  await untilArchived(mistake);
  await etcdctl(`compact ${mistake}`);
  const { stdout, stderr } = await finishWithInput(start(undo, "-o json"), "y\n");
  assert.match(stderr, /from timeline 1 of the archive/);
  assert.deepEqual([JSON.parse(stdout).outcome, await valueAt("app/a")], ["Applied", "good"]);
  assert.match(await plugin(`undo first --key app/a --to-revision ${mistake} --dry-run`), /change {2}app\/a/);
});

test("archive reads the bucket with the cluster's credentials and key", async () => {
  assert.match(await plugin("archive status first --check"), /^TIMELINE .*\n1 /);
  const { ranges } = JSON.parse(await plugin("archive status -o json"));
  assert.equal(ranges[0].clusterId, (await first.cluster()).status?.clusterId);
  assert.match(
    await plugin("archive log first --prefix app/", ["--since", "1h ago"]),
    /put +app\/a\n.*put +app\/a\n/,
  );
  await assertFails("archive verify first", /expected status, log or delete/, 2);
  await assertFails("archive status first --prefix a", /--prefix/, 2);
});

test("status names a failing backup, until the schedule works again", async (t) => {
  const keys = (secretKey: string) =>
    first.applySecret("schedule-keys", {
      AWS_ACCESS_KEY_ID: minio.accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
    });
  await keys("outdated");
  const destination = { s3: { ...s3, prefix: "scheduled", credentialsSecretRef: { name: "schedule-keys" } } };
  await first.apply("EtcdLikeSnapshotSchedule", "often", {
    clusterRef,
    schedule: "* * * * *",
    template: { destination, encryption },
  });
  await assertFails("backup first --name doomed", /EtcdLikeSnapshot doomed failed: .*(signature|403)/i);
  t.diagnostic(
    (await untilProblem("BackupFailing", /of schedule often from \S+ ago failed: .*(signature|403)/i)).text,
  );
  assert.match(await plugin("logs first --jobs"), /^doomed-take-\S+ .*(signature|403)/im);
  await keys(minio.secretKey);
  await untilNoProblem();
  await first.kubectl("patch", "elss/often", "--type=merge", "-p", '{"spec":{"schedule":"0 0 1 1 *"}}');
});

test("backup stores a snapshot, and restore shows which writes would be lost and asks for confirmation", async (t) => {
  const { stdout, stderr } = await finishWithInput(start("backup first -o json"));
  const { metadata, status } = JSON.parse(stdout);
  assert.match(stderr, /destination of schedule often.*the snapshot is being taken/s);
  const stored = await minio.get(status.artifact.uri.replace(`s3://${minio.bucket}/`, ""));
  assert.equal(Buffer.from(stored).toString("latin1", 0, 21), "age-encryption.org/v1");
  const list = await plugin("backups");
  t.diagnostic(list);
  assert.match(
    list,
    new RegExp(`^${metadata.name} .* Verified .*^doomed .* Failed .*^Recovery window: \\d`, "ms"),
  );

  await put("app/a", "later");
  await put("app/b", "later");
  const restore = `restore first --snapshot ${metadata.name}`;
  for (const answer of ["", "y\n"]) {
    const declined = await finishWithInput(start(restore), answer);
    assert.match(declined.stdout, /Loses: +every write since .*: 2 revisions so far/);
    assert.equal(declined.code, 1);
  }
  await plugin(restore, "--dry-run --yes");
  await assertFails("restore first --snapshot doomed --yes", /doomed failed/);
  assert.equal(await first.kubectl("get", "elr", "-o", "name"), "");
  const done = await finishWithInput(start(restore), "first\n");
  t.diagnostic(done.stdout + done.stderr);
  assert.match(done.stdout, new RegExp(`was restored to the data of .*, revision ${status.revision}`));
  assert.deepEqual([await valueAt("app/a"), await valueAt("app/b")], ["good", ""]);
});

test("restore goes back to a time in the archive", async () => {
  await untilArchived(await put("app/a", "before"));
  const time = new Date().toISOString();
  await sleep(2_000);
  await untilArchived(await put("app/a", "after"));
  assert.match(await plugin(`restore first --to-time ${time} --yes`), /was restored/);
  assert.equal(await valueAt("app/a"), "before");
  await untilArchived(await put("app/c", "restored"));
  assert.match(await statusText(), /^TIMELINE .*^1 +- .*^2 .*^3 +2 /ms);
});

test("status names an update that waits for a fenced member, and logs follows the restart", async (t) => {
  const [fenced = "", other = ""] = await memberNames();
  const before = await first.podUids();
  assert.match(await plugin(`fence ${fenced}`), /is stopped/);
  assert.equal((await first.pods()).length, 2);
  await assertFails(`fence first ${other}`, /would leave 1 healthy voter, and quorum needs 2/);
  const following = start(`logs first -f --member ${other} --tail -1 -o json`);
  await assertFails("restart first --timeout 3s", /stopped waiting after .* 0 of 3 members restarted/);
  const { text, advice } = await untilProblem(
    "UpdateWaiting",
    new RegExp(`while ${fenced} is not healthy: it is listed in spec.fencedMembers`),
  );
  t.diagnostic(text);
  assert.match(advice.join(), new RegExp(`unfence first -n ${namespace} ${fenced}`));
  assert.match(await plugin(`unfence first ${fenced}`), /is healthy/);
  await first.ready();
  const between = await first.podUids();
  assert.match(await plugin("restart first"), /Restarted 3 members/);
  assert.equal(new Set([...before, ...between, ...(await first.podUids())]).size, 9);

  const starts = () =>
    following.stdout.split("\n").filter((line) => line.includes("ready to serve client requests"));
  await poll("three starts are logged", async () => new Set(starts()).size === 3);
  following.child.kill("SIGINT");
  assert.equal((await following.finished).code, 130);
  assert.equal(starts().length, 3, "no line is repeated");
  const lines = (await plugin("logs first -o json"))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.equal(new Set(lines.map(({ pod }) => pod)).size, 3);
  const times = lines.map(({ time }) => time);
  assert.deepEqual(times, times.toSorted());
  assert.match(await plugin("logs first --operator"), /"cluster":"first"/);
});

test("status names a store near its quota, and a snapshot of it passes through the forwarded port", async (t) => {
  for (let i = 0; i < 10; i++)
    assert.equal(
      (await finishWithInput(start(`etcdctl first -- put big/${i}`), "x".repeat(1_400_000))).stdout,
      "OK\n",
    );
  t.diagnostic((await untilProblem("NearQuota", /takes [\d.]+ MiB, [789]\d% of its quota of 16 MiB/)).text);
  await etcdctl("snapshot save saved.db");
  assert.ok((await stat(join(userDir, "saved.db"))).size > 14_000_000);
});

test("a cluster with certificates that are not valid for 127.0.0.1 is reached, and restored from a survivor", async () => {
  const second = new ClusterUnderTest(namespace, "second");
  const pki = createPki();
  const validity = { notBeforeMs: Date.now() - 60 * minutes, notAfterMs: Date.now() + 600 * minutes };
  const ca = await pki.createCa("own", validity);
  const { certPem, keyPem } = await pki.issue(ca, {
    commonName: "given",
    hosts: [`*.second-peer.${namespace}.svc`],
    ...validity,
  });
  await second.applySecret("given", { "tls.crt": certPem, "tls.key": keyPem, "ca.crt": ca.certPem });
  const tls = { client: { mode: "Mutual", source: "Secret", secretName: "given" } };
  await second.apply("EtcdLikeCluster", "second", { replicas: 1, storage: { size: "1Gi" }, tls });
  await second.ready();
  await assertFails("status", /name one of the clusters in namespace plugin: first, second/, 2);
  assert.match(
    await statusText("second"),
    /Client certificates are valid until .*\n.*Renew the certificate in Secret given/,
  );
  assert.equal(await plugin("etcdctl second -- put a 1"), "OK\n");
  assert.match(await plugin("undo second --prefix a --to-revision 1 --dry-run"), /delete {2}a/);
  assert.match(await plugin("restore second --survivor --yes"), /was restored/);
  assert.equal(await plugin("etcdctl second -- get a"), "a\n1\n");
  await second.kubectl("delete", "elc/second");
});

test("report holds objects, logs and metrics, and no secret, key or value", async () => {
  await put("planted-key", "planted-value");
  assert.match(await plugin("logs first --since 2m"), /planted-key/, "the request is logged with its key");
  const { files, omitted, text } = await report("healthy.tar.gz");
  assert.deepEqual(omitted, []);
  const members = (await memberNames()).flatMap((name) => [
    `logs/members/${name}.log`,
    `metrics/${name}.txt`,
  ]);
  for (const path of ["status.txt", "objects/pods.json", "objects/events.json", ...members])
    assert.ok(files.includes(path), path);
  assert.match(text, /etcd_server_has_leader 1/);
  assert.doesNotMatch(text, /planted-(key|value|annotation)|PRIVATE KEY|shop\//);
  const { items } = await first.read<{ items: { data: Record<string, string> }[] }>("secrets");
  const secrets = items.flatMap(({ data }) =>
    ["password", "identity", "AWS_SECRET_ACCESS_KEY", "tls.key"].flatMap((key) => data[key] ?? []),
  );
  assert.ok(secrets.length > 10);
  for (const encoded of secrets)
    assert.ok(!text.includes(encoded) && !text.includes(Buffer.from(encoded, "base64").toString()));
  await assertFails("report first --file healthy.tar.gz", /already exists/);
});
