// Tests the console's access control: the token, Host and Origin checks, read-only mode, logins, and prefix
// permissions.

import assert from "node:assert/strict";
import { request } from "node:http";
import { type TestContext, test } from "node:test";
import { leaseId } from "../../../node/lib/ids.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { type Member, type MemberKind, startMember } from "../../tools/member.ts";
import { freePort, freePorts } from "../../tools/ports.ts";
import { connect, put, valuesOf } from "../archive/support.ts";
import { runCommand } from "../support/command.ts";
import { api, button, card, goTo, openPage, shows, startConsole, treeItem } from "./support.ts";

function post(
  url: string,
  path: string,
  headers: Record<string, string>,
  body = "{}",
): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { method: "POST", headers: { "content-type": "application/json", ...headers } };
    request(new URL(path, url), options, (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end(body);
  });
}

test("an API request needs the token and the console's Host and Origin, and a write needs --allow-writes", async (t) => {
  const ports = await freePorts();
  const console = await startConsole(t, ["--endpoints", `127.0.0.1:${ports.client}`]);
  const { url } = console;
  assert.match(console.running.stdout, /^http:\/\/127\.0\.0\.1:\d+\/\?token=[\w-]{32}\n$/);
  const early = await openPage(t, url);
  await shows(early.getByRole("alert"), /cannot read from http:\/\/127\.0\.0\.1:\d+: connection refused/);
  const member = await startMember(t, { kind: "etcdlike", ports });
  await shows(early.locator("main"), /read-only[\s\S]*no problem was found/);
  for (const [name, text] of [
    ["keys", /No keys[\s\S]*start the console with --allow-writes/],
    ["usage", /No keys/],
    ["leases", /No leases/],
    ["users", /No users/],
    ["x", /no such page/],
  ] as const) {
    await goTo(early, `#/${name}`);
    await shows(early.locator("main"), text);
  }

  const authorization = `Bearer ${new URL(url).searchParams.get("token")}`;
  assert.equal(await post(url, "/api/about", { authorization }), 200);
  assert.equal(await post(url, "/api/about", {}), 401);
  assert.equal(await post(url, "/api/about", { authorization: `${authorization}x` }), 401);
  for (const host of ["console.example", "127.0.0.1.example", "localhost.example:80", "a@127.0.0.1"])
    assert.equal(await post(url, "/api/about", { authorization, host }), 403, host);
  for (const origin of ["http://console.example", "null", "http://127.0.0.1:1"])
    assert.equal(await post(url, "/api/about", { authorization, origin }), 403, origin);
  for (const body of ["", "[", "null", '{"prefix":1}', '{"prefix":"","start":"","revision":-1}'])
    assert.equal(await post(url, "/api/names", { authorization }, body), 400, body);
  assert.match(
    (await fetch(url)).headers.get("content-security-policy") ?? "",
    /^default-src 'none'; script-src 'self';/,
  );

  const client = connect(t, member.clientUrl);
  const revision = await put(client, "a", "1");
  await assert.rejects(api(console, "put", { key: "a", revision, text: "2", format: "text" }), /read-only/);
  await assert.rejects(api(console, "delete", { key: "a", isPrefix: false, revision }), /read-only/);
  await assert.rejects(
    api(console, "undo", { prefix: "", revision: 1, previewRevision: revision }),
    /read-only/,
  );
  assert.deepEqual(await valuesOf(client), { a: "1" });
  const stranger = await openPage(t, new URL("/#/keys?key=a", url).href);
  await shows(stranger.locator("main"), /The token is missing or wrong/);
  console.running.child.kill("SIGINT");
  assert.equal((await console.running.finished).code, 0);
});

test("invalid flags are rejected with a specific error", async (t) => {
  const endpoints = ["--endpoints", `127.0.0.1:${await freePort()}`];
  const { url } = await startConsole(t, endpoints);
  const cases = [
    [
      ["--listen", "0.0.0.0:0"],
      2,
      /0\.0\.0\.0 is not a loopback address, so --listen-cert and --listen-key are required/,
    ],
    [["--listen", ":0"], 2, /not a loopback address/],
    [["--listen", "127.0.0.1:70000"], 2, /at most 65535, not 70000/],
    [["--listen", new URL(url).host], 1, /cannot listen on 127\.0\.0\.1:\d+: address already in use/],
    [
      ["--listen-cert", "missing.crt", "--listen-key", "missing.key"],
      1,
      /--listen-cert: missing\.crt does not exist/,
    ],
    [["--snapshot", "a.db", "--allow-writes"], 2, /--snapshot and --allow-writes exclude each other/],
    [["--snapshot", import.meta.filename], 1, /snapshot/],
    [["--endpoints", "ftp://x"], 1, /invalid endpoint "ftp:\/\/x"/],
    [["--dial-timeout", "soon"], 2, /--dial-timeout must be a duration .* not "soon"/],
  ] as const;
  for (const [args, expected, pattern] of cases) {
    const source = args[0] === "--snapshot" || args[0] === "--endpoints" ? [] : endpoints;
    const { code, stdout, stderr } = await runCommand(["console", ...source, ...args]);
    assert.deepEqual({ code, stdout }, { code: expected, stdout: "" }, stderr);
    assert.match(stderr.trim().split("\n").at(-1) ?? "", pattern);
  }
});

/** Three members with mutual TLS and authentication. The user "ada" may read and write /shop/ only. */
async function securedCluster(t: TestContext, kind: MemberKind) {
  const ca = await TestCa.create(scratchDir(t));
  const server = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  const ada = await ca.issue({ name: "ada" });
  const cluster = await Cluster.start({ kinds: [kind, kind, kind], isVerified: false });
  t.after(() => cluster.stop());
  const member = cluster.member(0).process as Member;
  const client = connect(t, member.clientUrl);
  const lease = async () =>
    leaseId(BigInt(`0x${(await etcdctl(member, "lease", "grant", "900")).split(" ")[1]}`));
  const [own, hidden] = [await lease(), await lease()];
  await put(client, "/shop/cart", "mine", { lease: own });
  for (let i = 0; i < 777; i++)
    await put(client, `/hidden/${i}`, "x".repeat(100), { lease: i === 0 ? own : hidden });
  await put(client, "/shop-hidden", "x");
  await etcdctlLines(member, [
    "user add root:top",
    "user grant-role root root",
    "user add ada:secret",
    "user add hidden:x",
    "role add hidden",
    "role add shop",
    "role grant-permission shop readwrite /shop/ --prefix",
    "user grant-role ada shop",
    "auth enable",
  ]);
  const urls = cluster.members.map(({ ports }) => `https://127.0.0.1:${ports.client}`);
  for (const [i, one] of cluster.members.entries()) {
    await cluster.end(one);
    await cluster.run(one, "existing", [
      ...[
        "--listen-client-urls",
        `${urls[i]}`,
        "--advertise-client-urls",
        `${urls[i]}`,
        "--client-cert-auth",
      ],
      ...["--cert-file", server.certFile, "--key-file", server.keyFile, "--trusted-ca-file", ca.caFile],
    ]);
  }
  const connection = [
    "--endpoints",
    urls.join(),
    "--cacert",
    ca.caFile,
    "--cert",
    ada.certFile,
    "--key",
    ada.keyFile,
  ];
  return { connection, listen: ["--listen-cert", server.certFile, "--listen-key", server.keyFile], hidden };
}

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`${kind}: with TLS and authentication, a user limited to a prefix sees nothing outside that prefix`, async (t) => {
    const { connection, listen, hidden } = await securedCluster(t, kind);
    const byCertificate = await startConsole(t, [...connection, "--allow-writes"]);
    assert.equal((await api(byCertificate, "about", {})).user, "ada");
    assert.equal((await api(byCertificate, "usage", { prefix: "" })).root.keyCount, 1);
    assert.deepEqual(
      await api(byCertificate, "count", { key: "/", isPrefix: true }).then(({ count }) => count),
      1,
    );
    assert.deepEqual(await api(byCertificate, "names", { prefix: "/hidden/", start: "", revision: 0 }), {
      items: [],
      next: "",
    });
    const { items } = await api(byCertificate, "recent", { prefix: "" });
    assert.deepEqual(
      items.flatMap(({ keys }) => keys),
      [{ key: "/shop/cart", version: 1 }],
    );
    for (const key of ["/hidden/1", "/hidden/absent"])
      await assert.rejects(
        api(byCertificate, "value", { key, revision: 0, format: "auto", reveal: false }),
        /permission denied/,
      );
    await assert.rejects(
      api(byCertificate, "delete", { key: "/", isPrefix: true, revision: 9_999 }),
      /permission denied/,
    );

    const { url } = await startConsole(t, [...connection, ...listen]);
    assert.match(url, /^https:\/\/127\.0\.0\.1:\d+\/$/);
    const page = await openPage(t, url);
    let received = "";
    await page.route(
      "**/api/{names,figures,search,usage,top,leases,accounts,overview,count}",
      async (route) => {
        const response = await route.fetch().catch(() => undefined);
        received += (await response?.text().catch(() => "")) ?? "";
        await route.fulfill(response === undefined ? {} : { response }).catch(() => {});
      },
    );
    const logIn = async (name: string, password: string) => {
      await page.getByLabel("User", { exact: true }).fill(name);
      await page.getByLabel("Password").fill(password);
      await button(page, "Log in").click();
    };
    await logIn("ada", "wrong");
    await shows(page.getByRole("alert"), /invalid user ID or password/);
    await logIn("ada", "secret");
    await shows(page.locator("main"), /user ada[\s\S]*root role only[\s\S]*m0/);
    await goTo(page, "#/keys");
    await treeItem(page, "cart").click();
    await shows(page.locator("pre.value"), "mine");
    await goTo(page, "#/keys?search=*");
    await shows(page.locator(".results .key"), "/shop/cart");
    await goTo(page, "#/usage");
    await shows(card(page, "Treemap").locator(".legend"), /^1 key\b/);
    if (kind === "etcdlike") await shows(card(page, "Busiest clients"), /ada at 127\.0\.0\.1/);
    await goTo(page, "#/leases");
    await shows(card(page, "Leases"), /1 lease[\s\S]*\/shop\/cart\s*$/);
    await goTo(page, "#/users");
    await shows(page.locator("main"), /only your own user[\s\S]*ada\s+shop/);
    assert.match(received, /\/shop\/cart/);
    assert.doesNotMatch(
      received,
      new RegExp(`hidden|${hidden.toString(16)}|(Count|count|total)":7\\d\\d|of 7\\d\\d`),
    );

    const token = await page.evaluate<string>("localStorage.getItem('etcdlike-token')");
    await button(page, "Log out").click();
    await logIn("root", "top");
    await shows(card(page, "Users"), /ada[\s\S]*hidden[\s\S]*root/);
    const stale = await page.request.post(`${url}api/about`, {
      data: {},
      headers: { authorization: `Bearer ${token}` },
    });
    assert.equal(stale.status(), 401);
    await goTo(page, "#/overview");
    await shows(page.locator("main"), /3 of 3[\s\S]*Reads \d/);
    const shared = await runCommand(["console", ...connection, ...listen, "--user", "root:top"]);
    assert.match(shared.stderr, /--user and --listen-cert exclude each other/);
  });
}

test("the Overview page warns about a database near its quota, and explains the NOSPACE alarm", async (t) => {
  const member = await startMember(t, { kind: "etcdlike", flags: ["--quota-backend-bytes", "20000000"] });
  const client = connect(t, member.clientUrl);
  const console = await startConsole(t, ["--endpoints", member.endpoint]);
  const fill = async () => {
    for (let i = 0; i < 100; i++) await put(client, `big/${i}`, "x".repeat(500_000));
  };
  await assert.rejects(fill(), /database space exceeded/);
  const page = await openPage(t, console.url);
  await shows(
    page.getByRole("alert"),
    /default has raised the NOSPACE alarm, so the cluster accepts only reads and deletes/,
  );
  await shows(page.locator(".notice.warning"), /The database of default is at \d+% of its quota/);
  await button(page.getByRole("alert"), "Runbook").click();
  await shows(page.getByRole("dialog"), /etcdctl alarm disarm/);
});
