// Runs the README's local commands word for word, in a fresh copy of the checkout, with only Node and a shell on the PATH.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { checkout } from "../e2e/support/command.ts";
import { freePorts } from "../tools/ports.ts";
import { scratch, startAsUser, userEnvironment } from "./npm.ts";
import { ready } from "./package.ts";

test("the README's commands start a member, and write and read a key without etcdctl", async (t) => {
  const section =
    /^## Run it\n(.*?)^## /ms.exec(readFileSync(join(checkout, "README.md"), "utf8"))?.[1] ?? "";
  const [start = "", ...commands] = [...section.matchAll(/^```sh\n(.*?)\n```$/gms)].flatMap(
    ([, block = ""]) => block.split("\n"),
  );

  const [cwd, bin] = [await scratch("clone"), await scratch("bin")];
  const copy = 'git ls-files -zco --exclude-standard | xargs -0 cp --parents -t "$0"';
  const link = 'for name in node npm npx sh setsid; do ln -s "$(command -v $name)" "$1"; done';
  execFileSync("sh", ["-c", `${copy} && ${link}`, cwd, bin], { cwd: checkout, env: userEnvironment() });
  // A developer's own etcd may listen on the default ports.
  const ports = await freePorts();
  const url = `http://127.0.0.1:${ports.client}`;
  const env = {
    PATH: bin,
    ETCD_LISTEN_CLIENT_URLS: url,
    ETCD_ADVERTISE_CLIENT_URLS: url,
    ETCD_LISTEN_PEER_URLS: `http://127.0.0.1:${ports.peer}`,
    ETCDCTL_ENDPOINTS: url,
  };

  const member = startAsUser(["setsid", "sh", "-c", start], { cwd, env });
  t.after(async () => {
    // Like Ctrl-C, this signals the whole process group.
    if (member.child.exitCode === null) process.kill(-Number(member.child.pid), "SIGINT");
    await member.finished;
  });
  await member.printed(ready);
  const outputs: string[] = [];
  for (const command of commands) {
    const { code, stdout, stderr } = await startAsUser(["sh", "-c", command], { cwd, env }).finished;
    assert.equal(code, 0, stderr);
    outputs.push(stdout);
  }
  assert.deepEqual(outputs, ["OK\n", "greeting\nhello\n"]);
  assert.ok(existsSync(join(cwd, "default.etcd", "member")));
  assert.ok(!existsSync(join(cwd, "dist")), "npx does not wait for a build");
});
