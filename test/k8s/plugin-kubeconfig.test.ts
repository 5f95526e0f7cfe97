// The plugin reads kubeconfigs, and reaches the API server, as the real kubectl does with the same files and variables.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startProxy } from "./support/plugin-proxy.ts";
import { startPluginUser } from "./support/plugin-user.ts";

const user = await startPluginUser();
const { plane, write, configOf, assertBothWork, assertBothFail } = user;
const token = plane.adminToken;
const proxy = await startProxy(plane.port);
after(() => {
  proxy.close();
  return user.stop();
});

const using = async (config: object | string) => ({ KUBECONFIG: await write("config", config) });
/** A server name that only the proxy can resolve. */
const hidden = { server: "https://api.invalid:6443", "tls-server-name": "kubernetes.default.svc" };

/** Returns the destinations that were requested from the proxy since the last call. */
const destinations = () => [...new Set(proxy.requests.splice(0))];

test("unused kubeconfig entries may be invalid", async () => {
  const { clusters, users, contexts, ...rest } = configOf();
  await assertBothWork(
    await using({
      ...rest,
      clusters: [{ name: "empty", cluster: {} }, { name: "null", cluster: null }, ...clusters],
      users: [{ name: "gone", user: { "token-file": "gone", tokenFile: "gone" } }, ...users],
      contexts: [{ name: "empty", context: { cluster: "", user: "" } }, { context: {} }, ...contexts],
    }),
  );
});

test("a list of kubeconfigs is merged, and paths are relative to the file that holds them", async () => {
  const { certPem, keyPem } = await user.certificateOf("ann");
  await Promise.all([write("a/ca", plane.ca), write("b/tls/crt", certPem), write("b/tls/key", keyPem)]);
  const files = [
    "missing",
    await write("empty", "# Nothing is here.\n"),
    "",
    await write("a/config", {
      clusters: [{ name: "main", cluster: { server: plane.server, "certificate-authority": "ca" } }],
    }),
    await write("b/config", configOf({ "client-certificate": "tls/crt", "client-key": "./tls/key" }, hidden)),
    await write("c/config", { ...configOf(), "current-context": "other" }),
  ];
  assert.equal((await assertBothWork({ KUBECONFIG: files.join(":") })).username, "ann");
});

test('a kubeconfig may contain YAML anchors, duplicate keys, empty values and "yes" as a boolean', async () => {
  const text = `
current-context: old
current-context: main
preferences: &shared { server: "${plane.server}/", insecure-skip-tls-verify: yes }
clusters: [{ name: main, cluster: { <<: *shared, proxy-url: "", tls-server-name: null } }]
users: [{ name: main, user: { token: "${token}", as: "", as-groups: [], exec: null } }]
contexts: [{ name: main, context: { cluster: main, user: main, namespace: "" } }]
---
`;
  await assertBothWork(await using(text));
});

test("flags supply the cluster and user that a context names but the kubeconfig lacks", async () => {
  const flags = [`--server=${plane.server}`, `--token=${token}`, "--insecure-skip-tls-verify"];
  await assertBothWork(await using({ ...configOf(), users: null, clusters: null }), ...flags);
});

test("the kubeconfig's tls-server-name is verified unless --server is given", async () => {
  const variables = await using(configOf({ token }, { "tls-server-name": "other.invalid" }));
  await assertBothFail(variables, /other\.invalid.* is not in the cert's altnames/);
  await assertBothWork(variables, `--server=${plane.server}`);
});

test("without a CA in the kubeconfig, the system's CAs are trusted", async () => {
  const variables = await using(configOf({ token }, { "certificate-authority-data": undefined }));
  await assertBothFail(variables, /self-signed certificate/);
  await assertBothWork({ ...variables, SSL_CERT_FILE: await write("system.crt", plane.ca) });
});

test("tokenFile takes precedence over token, and --token over tokenFile", async () => {
  await write("d/token", `${await user.tokenOf("filed")}\n`);
  const variables = { KUBECONFIG: await write("d/config", configOf({ tokenFile: "token", token })) };
  assert.match((await assertBothWork(variables)).username ?? "", /:filed$/);
  // kubectl 1.35 ignores --token in this case.
  const { stderr } = await user.start(["kubectl", "etcdlike", "status", "--token=wrong"], variables).finished;
  assert.match(stderr, /401 Unauthorized/);
  await assertBothWork(await using(configOf({ tokenFile: "gone", token })));
  await assertBothFail(await using(configOf({ tokenFile: "gone" })), /no such file.*gone/);
});

test("the kubeconfig's impersonation fields are applied, and a flag overrides only its own field", async () => {
  const extra = { "example.com/team": ["a", "ü"], "100% sure": ["yes"] };
  const fields = { as: "zoë", "as-uid": "7", "as-groups": ["one", "two"], "as-user-extra": extra };
  const variables = await using(configOf({ token, ...fields }));
  const expected = { username: "zoë", uid: "7", groups: ["one", "two", "system:authenticated"], extra };
  assert.deepEqual((await assertBothWork(variables)).impersonated, expected);
  assert.deepEqual((await assertBothWork(variables, "--as-group=three")).impersonated, {
    ...expected,
    groups: ["three", "system:authenticated"],
  });
});

test("a plain HTTP server, such as kubectl proxy, needs no scheme and gets no credentials", async (t) => {
  const served = user.start(["kubectl", "proxy", "--port=0"], { KUBECONFIG: plane.adminKubeconfig });
  t.after(() => served.child.kill());
  await served.printed("\n");
  const server = /127\.0\.0\.1:\d+/.exec(served.stdout)?.[0];
  const cluster = { server, "certificate-authority-data": undefined };
  await assertBothWork(await using(configOf({ token: "wrong" }, cluster)));
});

/** Pauses a process after each ClientHello, as a busy machine may, so that the server's reply is waiting when it continues. */
const pauseAfterHello = `
  const tls = require("node:tls");
  const { connect } = tls;
  tls.connect = (...args) => {
    const socket = connect(...args);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
    return socket;
  };`;

for (const scheme of ["http", "socks5"]) {
  test(`a request through the ${scheme} proxy works when the server's TLS handshake arrives at once`, async () => {
    const variables = await using(
      configOf({ token }, { "proxy-url": `${scheme}://127.0.0.1:${proxy.port}` }),
    );
    await assertBothWork({
      ...variables,
      NODE_OPTIONS: `--require ${await write("pause.cjs", pauseAfterHello)}`,
    });
  });

  test(`the ${scheme} proxy in proxy-url receives its credentials and the unresolved server name, regardless of NO_PROXY`, async () => {
    const url = `${scheme}://ann:p%40ss@127.0.0.1:${proxy.port}`;
    const variables = await using(configOf({ token }, { ...hidden, "proxy-url": url }));
    destinations();
    await assertBothWork({ ...variables, NO_PROXY: "*" });
    assert.deepEqual(destinations(), ["ann:p@ss@api.invalid:6443"]);
  });

  test(`the API server's certificate must be valid for its IP address, even behind the ${scheme} proxy in proxy-url`, async () => {
    const cluster = { "proxy-url": `${scheme}://127.0.0.1:${proxy.port}` };
    await assertBothWork(await using(configOf({ token }, cluster)));
    const other = configOf({ token }, { ...cluster, server: `https://127.0.0.2:${plane.port}` });
    await assertBothFail(await using(other), /IP: 127\.0\.0\.2 is not in the cert's list/);
  });
}

test("an HTTP proxy gets an IPv6 address in brackets", async () => {
  const cluster = { ...hidden, server: "https://[::1]:6443", "proxy-url": `http://127.0.0.1:${proxy.port}` };
  destinations();
  await assertBothWork(await using(configOf({ token }, cluster)));
  assert.deepEqual(destinations(), ["[::1]:6443"]);
});

test("a proxy-url with https is verified with the cluster's CA", async (t) => {
  const secure = await startProxy(plane.port, await user.certificateOf("proxy"));
  t.after(() => secure.close());
  const cluster = { "proxy-url": `https://localhost:${secure.port}` };
  await assertBothFail(await using(configOf({ token }, cluster)), /unable to verify/);
  const both = { "certificate-authority-data": btoa(plane.ca + user.ca.certPem) };
  await assertBothWork(await using(configOf({ token }, { ...cluster, ...both })));
  assert.deepEqual(new Set(secure.requests), new Set([`127.0.0.1:${plane.port}`]));
});

test("HTTPS_PROXY is used in upper or lower case, and with any scheme", async () => {
  const variables = await using(configOf({ token }, hidden));
  const address = `127.0.0.1:${proxy.port}`;
  await assertBothWork({ ...variables, HTTPS_PROXY: `socks5://${address}` });
  await assertBothWork({ ...variables, https_proxy: address, NO_PROXY: ".api.invalid,pi.invalid,invalid:1" });
});

test("HTTPS_PROXY is not used for the loopback address, or for hosts in NO_PROXY", async () => {
  const HTTPS_PROXY = `http://127.0.0.1:${proxy.port}`;
  destinations();
  await assertBothWork({ ...(await using(configOf())), HTTPS_PROXY });
  // This address leads to this machine too, but it is not a loopback address.
  const variables = await using(configOf({ token }, { ...hidden, server: `https://0.0.0.0:${plane.port}` }));
  for (const no_proxy of ["a.invalid, 0.0.0.0/8", `0.0.0.0:${plane.port}`, "*"])
    await assertBothWork({ ...variables, HTTPS_PROXY, no_proxy });
  assert.deepEqual(destinations(), []);
  await assertBothWork({ ...variables, HTTPS_PROXY, NO_PROXY: "10.0.0.0/8,::/0,0.0.0.0/99" });
  assert.deepEqual(destinations(), [`0.0.0.0:${plane.port}`]);
});

test("the logs, etcdctl and undo commands work behind https_proxy, and do not send local port-forward traffic to the proxy", async () => {
  const https_proxy = `http://127.0.0.1:${proxy.port}`;
  const variables = { ...(await using(configOf({ token }, hidden))), https_proxy };
  const run = async (words: string) => {
    const { code, stdout, stderr } = await user.start(["kubectl", "etcdlike", ...words.split(" ")], variables)
      .finished;
    assert.equal(code, 0, stderr);
    return stdout;
  };
  destinations();
  assert.match(await run("logs"), /a log line/);
  await run("etcdctl -- put undone 1");
  await run("undo --key undone --to-revision 1 --yes");
  assert.equal(await run("etcdctl -- get undone"), "");
  assert.deepEqual(destinations(), ["api.invalid:6443"]);
});

test("error messages reveal neither the kubeconfig's content nor a proxy's password", async () => {
  await assertBothFail(
    await using("token: [SECRET\nusers: {"),
    /^Error: cannot read the kubeconfig (?!.*SECRET)/s,
  );
  const cluster = { "proxy-url": "ftp://ann:SECRET@127.0.0.1" };
  await assertBothFail(await using(configOf({ token }, cluster)), /^Error: the proxy must be (?!.*SECRET)/s);
});
