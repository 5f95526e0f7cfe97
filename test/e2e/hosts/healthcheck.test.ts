// `etcdlike healthcheck` against real members, with the variables that those members have in a container.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctlLines } from "../../tools/etcdctl.ts";
import { loopback, type Member, startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";

/** Returns the exit code and the output. */
async function check(
  environment: Readonly<Record<string, string>>,
  ...flags: readonly string[]
): Promise<string> {
  const { exitCode, stdout, stderr } = await runInProcess(["healthcheck", ...flags], { environment });
  return `${exitCode} ${stdout}${stderr}`;
}

test("the check reads a root password as the member does, and any valid login is enough", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const file = join(scratchDir(t), "password");
  const url = { ETCD_ADVERTISE_CLIENT_URLS: member.clientUrl };
  const withFile = { ...url, ETCD_ROOT_PASSWORD_FILE: file };
  writeFileSync(file, Buffer.from("\ufeffsésame\r\n\r\n", "utf16le"));
  assert.equal(await check(withFile), `0 ${member.clientUrl} is healthy\n`);
  assert.match(
    await check({ ETCD_ADVERTISE_CLIENT_URLS: `${member.clientUrl},http://${loopback}:1` }),
    /^0 /,
  );
  await etcdctlLines(member, ["user add root:sésame", "user add probe:x", "auth enable"]);
  assert.match(await check(withFile), /^0 /);
  assert.match(await check({ ...url, ETCDCTL_USER: "probe:x" }), /^0 /);
  assert.match(await check({ ...url, ETCD_ROOT_PASSWORD: "other" }), /^1 .*authentication failed/);
  assert.match(await check(url), /^1 .*user name is empty/);
  writeFileSync(file, Buffer.from("sésame", "latin1"));
  assert.match(await check(withFile), /^1 .*password: line 1: the bytes are not valid UTF-8/);
});

test("the check takes the member's certificate and CA from its configuration file", async (t) => {
  const [ca, otherCa] = [await TestCa.create(scratchDir(t)), await TestCa.create(scratchDir(t))];
  const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [loopback] });
  const flags = ["", "peer-"].flatMap((kind) => [
    `--${kind}cert-file=${certFile}`,
    `--${kind}key-file=${keyFile}`,
    `--${kind}trusted-ca-file=${ca.caFile}`,
  ]);
  const member = await startMember(t, { kind: "etcdlike", scheme: "https", flags });
  const file = join(scratchDir(t), "etcd.yaml");
  for (const [{ caFile }, expected] of [
    [ca, /^0 /],
    [otherCa, /^1 .*certificate cannot be trusted/],
  ] as const) {
    const security = { "cert-file": certFile, "key-file": keyFile, "trusted-ca-file": caFile };
    writeFileSync(
      file,
      JSON.stringify({ "advertise-client-urls": member.clientUrl, "client-transport-security": security }),
    );
    assert.match(await check({ ETCD_CONFIG_FILE: file }), expected);
  }
});

test("the check fails with an alarm, and without a quorum", async (t) => {
  const cluster = await Cluster.start({ kinds: ["etcdlike", "etcdlike"] });
  t.after(() => cluster.stop());
  const [survivor, lost] = cluster.processes as [Member, Member];
  const url = { ETCD_ADVERTISE_CLIENT_URLS: survivor.clientUrl };
  assert.match(await check(url), /^0 /);
  const body = '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"5"}';
  await fetch(`${survivor.clientUrl}/v3/maintenance/alarm`, { method: "POST", body });
  assert.match(await check(url), /^1 .*active alarms: NOSPACE/);
  await lost.kill();
  assert.match(await check(url, "--command-timeout=2s"), /^1 .*no response within/);
});

test("the check reaches etcdlike and etcd on a unix socket", async (t) => {
  for (const kind of ["etcdlike", "etcd"] as const) {
    const [url, ports] = [`unix://${scratchDir(t)}/client.sock`, await freePorts()];
    const flags = [`--listen-client-urls=${url},http://${loopback}:${ports.client}`];
    await startMember(t, { kind, ports, flags });
    assert.equal(await check({ ETCD_ADVERTISE_CLIENT_URLS: url }), `0 ${url} is healthy\n`);
  }
});
