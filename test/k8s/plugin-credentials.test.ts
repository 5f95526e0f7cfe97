// The plugin runs a kubeconfig's credential plugin, and refreshes its credentials, as the real kubectl does.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { patchStatus } from "./support/plugin-cluster.ts";
import { startProxy } from "./support/plugin-proxy.ts";
import { startPluginUser } from "./support/plugin-user.ts";

const user = await startPluginUser();
const { home, plane, write, configOf, assertBothWork, assertBothFail } = user;
const token = plane.adminToken;
after(() => user.stop());

const apiVersion = "client.authentication.k8s.io/v1";
const credentialOf = (status: object) => JSON.stringify({ apiVersion, kind: "ExecCredential", status });

// A fake credential plugin. It appends its input to the file in RUNS, and prints the first line of the file in its
// argument. It then drops that line, unless it is the last.
await write(
  "kube/tools/login",
  `#!/bin/sh
echo "$KUBERNETES_EXEC_INFO" >> "$RUNS"
{ read -r first; read -r second; } < "$1"
if [ -n "$second" ]; then printf %s "$second" > "$1"; fi
printf '%s\\n' "$first"
`,
);

/** Writes a kubeconfig whose credential plugin returns these statuses, one per run. */
async function loginWith(statuses: readonly object[], { exec = {}, cluster = {}, fields = {} } = {}) {
  const own = {
    apiVersion,
    command: "tools/login",
    interactiveMode: "IfAvailable",
    args: [await write("credentials", statuses.map(credentialOf).join("\n"))],
    env: [{ name: "RUNS", value: await write("runs", "") }],
  };
  return {
    KUBECONFIG: await write("kube/config", configOf({ ...fields, exec: { ...own, ...exec } }, cluster)),
  };
}

async function runs(): Promise<readonly unknown[]> {
  const lines = (await readFile(join(home, "runs"), "utf8")).split("\n").filter(Boolean);
  return lines.map((line) => JSON.parse(line));
}

test("a credential plugin next to the kubeconfig runs once, with the same KUBERNETES_EXEC_INFO as under kubectl", async () => {
  const extensions = [{ name: "client.authentication.k8s.io/exec", extension: { audience: ["a"] } }];
  const cluster = { extensions, "tls-server-name": "kubernetes", "disable-compression": true };
  for (const provideClusterInfo of [false, true]) {
    await assertBothWork(await loginWith([{ token }], { exec: { provideClusterInfo }, cluster }));
    const [ofKubectl, ...ofPlugin] = await runs();
    assert.deepEqual(ofPlugin, [ofKubectl]);
    assert.equal(JSON.stringify(ofKubectl).includes("audience"), provideClusterInfo);
  }
});

test("a credential plugin without a path is looked up in the user's PATH, not in the PATH that the kubeconfig sets", async () => {
  const env = [
    { name: "PATH", value: "/nonexistent" },
    { name: "RUNS", value: "/dev/null" },
  ];
  const variables = await loginWith([{ token }], { exec: { command: "login", env } });
  await assertBothWork({ ...variables, PATH: `${home}/bin:${home}/kubectl-bin:${home}/kube/tools` });
});

test("a credential plugin can prompt for input on the terminal, even for a command that uses port forwarding", async () => {
  const script = `#!/bin/sh
test -t 0 && test -t 2 || exit 1
printf '%s Password: ' "$KUBERNETES_EXEC_INFO" >&2
read -r password
printf '${credentialOf({ token: "%s" })}' "$password"
`;
  const exec = { command: await write("prompt", script), interactiveMode: "Always" };
  const variables = await loginWith([], { exec });
  for (const command of ["kubectl get elc -o name", "kubectl etcdlike etcdctl -- put first 1"]) {
    const running = user.start(["/usr/bin/script", "-qec", command, "/dev/null"], variables);
    await running.printed("Password: ");
    running.child.stdin.write(`${token}\n`);
    const { code, stdout } = await running.finished;
    assert.match(stdout, /"interactive":true.*(first|OK)\r\n$/s);
    assert.equal(code, 0);
  }
  await assertBothFail(variables, /interactiveMode is Always, but standard input is not a terminal/);
});

test("a non-interactive credential plugin shows its messages, and leaves standard input to the command", async () => {
  const script = `#!/bin/sh\nread -r stolen\necho "Open the browser. $stolen" >&2\necho '${credentialOf({ token })}'\n`;
  const variables = await loginWith([], { exec: { command: await write("browser", script) } });
  await assertBothWork(variables);
  const running = user.start(["kubectl", "etcdlike", "etcdctl", "--", "put", "piped"], variables);
  running.child.stdin.end("value\n");
  assert.deepEqual(await running.finished, { code: 0, stdout: "OK\n", stderr: "Open the browser. \n" });
});

test("a signal terminates a waiting credential plugin", async () => {
  const command = await write("waiting", "#!/bin/sh\necho waiting >&2\nexec /bin/sleep 100\n");
  const running = user.start(["kubectl", "etcdlike", "status"], await loginWith([], { exec: { command } }));
  await running.printed("waiting");
  const pid = (
    await readFile(`/proc/${running.child.pid}/task/${running.child.pid}/children`, "utf8")
  ).trim();
  running.child.kill("SIGTERM");
  const state = () => readFile(`/proc/${pid}/stat`, "utf8").catch(() => ") Z");
  await eventually("the login has exited", async () => (await state()).includes(") Z"));
  assert.equal((await running.finished).code, 143);
});

test("a credential plugin's failure is explained without quoting its standard output", async () => {
  const failing = async (exec: object, message: RegExp) =>
    assertBothFail(await loginWith([{}], { exec }), message);
  await failing(
    { command: "absent", installHint: "Install it\nfrom us." },
    /absent.* not found.*Install it from us/,
  );
  await failing({ command: await write("no", "#!/bin/sh\necho denied >&2\nexit 3\n") }, /^denied\n.*code 3/);
  await failing(
    { command: await write("text", "#!/bin/sh\necho SECRET\n") },
    /^(?!.*SECRET).*neither a token/s,
  );
  await failing({}, /neither a token nor a client certificate/);
});

test("a token or certificate in the kubeconfig or a flag skips the credential plugin", async () => {
  const { certPem, keyPem } = await user.certificateOf("ann");
  const fields = { "client-certificate-data": btoa(certPem), "client-key-data": btoa(keyPem) };
  await assertBothWork(await loginWith([{}], { fields }));
  await assertBothWork(await loginWith([{}], { fields: { token } }));
  await assertBothWork(await loginWith([{}]), `--token=${token}`);
  assert.deepEqual(await runs(), []);
});

test("an expired client certificate from a credential plugin is replaced, with or without a proxy", async (t) => {
  const proxy = await startProxy(plane.port);
  t.after(() => proxy.close());
  const statusOf = async (name: string) => {
    const { certPem, keyPem } = await user.certificateOf(name);
    return { clientCertificateData: certPem, clientKeyData: keyPem };
  };
  assert.equal((await assertBothWork(await loginWith([await statusOf("bob")]))).username, "bob");
  for (const scheme of ["direct", "http", "socks5"]) {
    const cluster = scheme === "direct" ? {} : { "proxy-url": `${scheme}://127.0.0.1:${proxy.port}` };
    const expired = { ...(await statusOf(`old-${scheme}`)), expirationTimestamp: "2020-01-01T00:00:00Z" };
    const variables = await loginWith([expired, await statusOf(`new-${scheme}`)], { cluster });
    const { stdout, stderr } = await user.start(["kubectl", "etcdlike", "status", "first"], variables)
      .finished;
    assert.match(stdout, /^Cluster: +default\/first$/m, stderr);
    assert.doesNotMatch(stdout, /not checked/i);
    assert.equal(plane.auditOf(`old-${scheme}`).length, 1);
    assert.equal(plane.auditOf(`new-${scheme}`).length, 3);
    assert.equal((await runs()).length, 2, "the three concurrent requests share one login");
  }
});

test("a long-running command reruns the credential plugin or rereads tokenFile when its token is revoked", async () => {
  const tokenFile = await write("token", await user.tokenOf("filed"));
  const cases = {
    revoked: await loginWith([{ token: await user.tokenOf("revoked") }, { token }]),
    filed: { KUBECONFIG: await write("filed", configOf({ tokenFile })) },
  };
  await patchStatus(user.admin, "elc/first", { lastProbeTime: new Date().toISOString() });
  for (const [name, variables] of Object.entries(cases)) {
    const running = user.start(["kubectl", "etcdlike", "backup", `--pvc=${name}`], variables);
    await running.printed("waiting for the operator");
    if (name === "filed") await write("token", token);
    await user.admin("delete", "serviceaccount", name);
    const hasSwitched = () =>
      plane.auditOf("admin").filter(({ request }) => request === "get etcdlike.io/etcdlikesnapshots").length;
    const before = hasSwitched();
    await eventually(
      "the new token is in use",
      () => hasSwitched() > before || running.child.exitCode !== null,
      60_000,
    );
    running.child.kill("SIGINT");
    assert.equal((await running.finished).code, 130, running.stderr);
  }
});

test("an expired token of the oidc auth-provider is refreshed, and the kubeconfig keeps the new refresh token", async (t) => {
  const fresh = await user.tokenOf("oidc");
  const issuer = createServer((request, response) => {
    const body =
      request.url === "/token"
        ? { access_token: "unused", id_token: fresh, refresh_token: "rotated" }
        : { token_endpoint: `http://${request.headers.host}/token` };
    response.setHeader("content-type", "application/json").end(JSON.stringify(body));
  });
  await once(issuer.listen(0, "127.0.0.1"), "listening");
  t.after(() => issuer.close());
  const config = {
    "idp-issuer-url": `http://127.0.0.1:${(issuer.address() as AddressInfo).port}`,
    "id-token": ["{}", '{"exp":1}', "x"].map((part) => Buffer.from(part).toString("base64url")).join("."),
    "client-id": "kubectl",
    "refresh-token": "first",
  };
  const variables = {
    KUBECONFIG: await write("oidc", configOf({ "auth-provider": { name: "oidc", config } })),
  };
  const { code, stderr } = await user.start(["kubectl", "etcdlike", "backups"], variables).finished;
  assert.equal(code, 0, stderr);
  assert.match(await readFile(variables.KUBECONFIG, "utf8"), /refresh-token: rotated/);
  assert.match((await assertBothWork(variables)).username ?? "", /:oidc$/);
});
