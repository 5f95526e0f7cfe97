// How a member's process handles signals, probes and unsupported platforms.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { bundledProgram, sourceProgram } from "../../tools/bundle.ts";
import { startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { secureListener } from "../../tools/secure.ts";
import { TestCluster } from "../support/clusters.ts";
import { freeListenFlags, logLines, Running, runCommand, startCommand } from "../support/command.ts";

const ignoredSignals = ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGXCPU", "SIGIO", "SIGPWR"] as const;
/** If the inspector did open, it would take a free port. */
const inspectorOnFreePort = { NODE_OPTIONS: "--inspect-port=127.0.0.1:0" };

for (const kind of ["etcd", "etcdlike"] as const) {
  test(`${kind} ignores SIGUSR1, SIGUSR2 and similar signals`, async (t) => {
    const member = await startMember(t, { kind, env: inspectorOnFreePort });
    for (const signal of ignoredSignals) {
      process.kill(member.pid, signal);
      assert.equal((await fetch(`${member.clientUrl}/version`)).status, 200, signal);
    }
    assert.doesNotMatch(readFileSync(member.logFile, "utf8"), /Debugger/);
  });

  test(`${kind} logs no warnings for TCP and HTTP health probes`, async (t) => {
    const secure = await secureListener();
    t.after(() => secure.remove());
    const member = await startMember(t, { kind, ports: secure.ports, flags: secure.flags });
    const lines = () => logLines(readFileSync(member.logFile, "utf8"));
    const isAboutProbe = ({ level, msg }: Record<string, unknown>) =>
      level !== "info" && /rejected|health/i.test(String(msg));
    for (const port of [secure.port, member.ports.client, member.ports.peer]) {
      await once(connect(port, "127.0.0.1").end().resume(), "close");
    }
    for (const path of ["health", "livez", "readyz"]) await fetch(`${member.clientUrl}/${path}`);
    assert.deepEqual(lines().filter(isAboutProbe), []);
  });
}

test("the members of a new cluster do not warn that the others are not up yet", async (t) => {
  const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
  for (const i of [0, 1, 2])
    assert.doesNotMatch(await cluster.member(i).log(), /failed to get cluster response/);
});

test("the operator ignores SIGUSR1 and similar signals, and exits on SIGTERM even while the API server hangs", async (t) => {
  const server = createServer(() => {});
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const kubeconfig = join(scratchDir(t), "kubeconfig");
  const cluster = {
    server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    "insecure-skip-tls-verify": true,
  };
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      clusters: [{ name: "c", cluster }],
      users: [{ name: "u", user: {} }],
      contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
      "current-context": "c",
    }),
  );
  const operator = new Running(
    [process.execPath, bundledProgram("operator/main.js"), `--listen=127.0.0.1:${await freePort()}`],
    { env: { ...inspectorOnFreePort, KUBECONFIG: kubeconfig }, timeoutMs: 120_000 },
  );
  await Promise.race([once(server, "request"), operator.finished]);
  for (const signal of [...ignoredSignals, "SIGTERM" as const]) operator.child.kill(signal);
  const { code, stdout, stderr } = await operator.finished;
  assert.notEqual(code, null);
  assert.match(stdout, /"msg":"stopping"/);
  assert.doesNotMatch(stderr, /Debugger/);
});

/** Returns the environment in which Node runs this script first. */
function preloading(t: TestContext, script: string): Record<string, string> {
  const file = join(scratchDir(t), "platform.cjs");
  writeFileSync(file, script);
  return { NODE_OPTIONS: `--require=${file}` };
}

test("etcdlike exits with a one-line explanation when glibc is too old for LMDB", async (t) => {
  const env = preloading(
    t,
    `process.dlopen = () => {
      throw Object.assign(new Error("libc.so.6: version 'GLIBC_2.28' not found"), { code: "ERR_DLOPEN_FAILED" });
    };`,
  );
  const { code, stderr } = await runCommand([`--data-dir=${scratchDir(t)}`], { env });
  assert.equal(code, 1);
  assert.match(stderr, /^etcdlike needs Linux .* glibc 2\.28 or newer .*GLIBC_2\.28' not found\.\n$/);
});

test("on Windows, a member points to WSL, and creates no data", async (t) => {
  // Only our own code sees Windows, because the native packages have no binaries for it here.
  const windows = `const isOurs = () => !/node_modules|node:/.test(new Error().stack.split("\\n")[3]);
    Object.defineProperty(process, "platform", { get: () => (isOurs() ? "win32" : "linux") });`;
  const cwd = scratchDir(t);
  const { code, stderr } = await runCommand([], { env: preloading(t, windows), cwd });
  assert.match(stderr, /^.*embers do not run on Windows: use WSL \(wsl --install\)\.\n$/);
  assert.deepEqual([code, readdirSync(cwd)], [1, []]);
});

test("a member ends its startup with hints on a terminal, and logs only JSON to a pipe or if it has a name", async (t) => {
  const flags = [`--data-dir=${scratchDir(t)}`, ...(await freeListenFlags())];
  const line = [process.execPath, bundledProgram(), ...flags].map((word) => `'${word}'`).join(" ");
  const terminal = new Running(["script", "-qec", `exec ${line}`, "/dev/null"], {
    env: { npm_command: "start" },
  });
  await terminal.printed("etcdlike demo\r\n");
  const hints =
    /"ready to serve client requests"\}\s+etcdlike serves clients on (http:\S+)\. .*\s+.*: npx etcdlike put greeting hello --endpoints \1\s+.*: npx etcdlike demo\r\n$/;
  assert.match(terminal.stdout, hints);
  terminal.child.stdin.write("\x03");
  await terminal.finished;

  const named = new Running(["script", "-qec", `exec ${line} --name=m1`, "/dev/null"]);
  await named.printed("ready to serve client requests");
  named.child.stdin.write("\x03");
  assert.doesNotMatch((await named.finished).stdout, /Ctrl-C/);

  const piped = startCommand(flags);
  await piped.printed("ready to serve client requests");
  piped.child.kill("SIGTERM");
  const { stdout, stderr } = await piped.finished;
  assert.deepEqual([stdout, logLines(stderr).length], ["", stderr.trimEnd().split("\n").length]);
});

test("a member without /proc serves its metrics", async (t) => {
  // prom-client reads /proc only on Linux. Its name appears in the stack only when the member runs from source.
  const env = preloading(
    t,
    `const platform = () => (/prom-client/.test(new Error().stack.split("\\n")[3]) ? "darwin" : "linux");
     Object.defineProperty(process, "platform", { get: () => platform() });`,
  );
  const prefix = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "-"];
  const member = await startMember(t, { kind: "etcdlike", env, prefix, program: sourceProgram });
  assert.match(await (await fetch(`${member.clientUrl}/metrics`)).text(), /^os_fd_used 0$/m);
});
