// Replaces a running etcd cluster from the tarball, one host at a time, as an Ansible role does, and goes back.
import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { run } from "../nodes/shell.ts";
import { etcdctl, tool } from "../tools/etcdctl.ts";
import { toolPath } from "../tools/toolchain.ts";
import { type Container, network } from "./container.ts";
import { distDir, hostArch } from "./inputs.ts";
import { bootHost, script } from "./systemd-host.ts";

const etcdVersion = /^etcd Version: (\S+)/.exec(await tool("etcd", "--version"))?.[1];
const nameOf = (arch: string) => `etcd-v${etcdVersion}-linux-${arch}`;

/** The hardening of each host's unit, under all of which etcd runs. */
const hardening = [
  "ProtectSystem=strict\nProtectHome=yes\nNoNewPrivileges=yes",
  "TasksMax=50\nPrivateTmp=yes",
  "MemoryDenyWriteExecute=yes\nSystemCallFilter=@system-service",
];

const unit = (lines = "") => `[Service]
Type=notify
User=etcd
StateDirectory=etcd
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
${lines}
`;

test("the tarballs have etcd's layout, and the checksums match", async () => {
  for (const arch of ["amd64", "arm64"]) {
    const listing = await run("tar", "--list", "--file", join(distDir, `${nameOf(arch)}.tar.gz`));
    const systemd = ["systemd/", "systemd/etcdlike-archive.env", "systemd/etcdlike-archive.service"];
    const files = ["", "LICENSES", "etcd", "etcdctl", "etcdutl", ...systemd];
    assert.equal(listing, files.map((file) => `${nameOf(arch)}/${file}\n`).join(""));
  }
  assert.equal(
    (await run("env", "-C", distDir, "sha256sum", "--check", "--strict", "SHA256SUMS")).match(/OK/g)?.length,
    9,
  );
});

test("three members from the tarball replace a running etcd cluster and give it back, and no write is lost", async (t) => {
  const links = [await network.addLink(), await network.addLink(), await network.addLink()];
  const names = Object.fromEntries(links.map(({ address }, i) => [`host${i}`, address]));
  const hosts = await Promise.all(links.map((link) => bootHost(t, { link, hosts: names })));
  await Promise.all(hosts.map((host, i) => installEtcd(host, i)));
  const writer = startWriter(hosts);
  t.after(writer.stop);
  const writesContinue = async () => {
    await eventually(() =>
      etcdctl(hosts.map(({ endpoint }) => endpoint).join(), "endpoint", "health").catch(() => ""),
    );
    const count = writer.acknowledged.length;
    await eventually("writes are acknowledged", () => writer.acknowledged.length > count + 50);
  };
  const expectAllWrites = async () => {
    for (const host of hosts) {
      const acknowledged = [...writer.acknowledged];
      const stored = new Set((await etcdctl(host, "get", "--prefix", "key", "--keys-only")).split("\n"));
      assert.deepEqual(
        acknowledged.filter((key) => !stored.has(key)),
        [],
      );
    }
  };

  for (const host of hosts) {
    await writesContinue();
    await script(
      host,
      `if command -v node; then exit 1; fi
      tar --extract --file /dist/${nameOf(hostArch)}.tar.gz --directory /root
      install /root/${nameOf(hostArch)}/etcd* /usr/local/bin
      systemctl restart etcd
      etcdctl snapshot save /root/snapshot.db
      etcdutl snapshot status /root/snapshot.db`,
    );
    assert.match(await (await fetch(`http://${host.endpoint}/version`)).text(), /"etcdlike":/);
  }
  await writesContinue();
  await expectAllWrites();
  const warnings = await Promise.all(
    hosts.map(async (host) =>
      (await script(host, "journalctl --unit etcd")).match(/smaller thread pool|without a JIT/g),
    ),
  );
  assert.deepEqual(warnings, [null, ["smaller thread pool"], ["without a JIT"]]);

  for (const host of hosts) {
    await script(
      host,
      `systemctl stop etcd
      etcdutl export-datadir --data-dir /var/lib/etcd --out /var/lib/etcd-export
      chown --recursive --reference /var/lib/etcd /var/lib/etcd-export
      mv /var/lib/etcd /var/lib/etcd-etcdlike
      mv /var/lib/etcd-export /var/lib/etcd
      install /usr/local/bin/real-etcd /usr/local/bin/etcd
      systemctl start etcd`,
    );
    assert.doesNotMatch(await (await fetch(`http://${host.endpoint}/version`)).text(), /etcdlike/);
    await writesContinue();
  }
  await expectAllWrites();
});

async function installEtcd(host: Container, i: number): Promise<void> {
  copyFileSync(await toolPath("etcd"), join(host.root, "usr/local/bin/real-etcd"));
  writeFileSync(join(host.root, "etc/systemd/system/etcd.service"), unit(hardening[i]));
  writeFileSync(
    join(host.root, "etc/etcd.env"),
    `ETCD_NAME=host${i}
ETCD_DATA_DIR=/var/lib/etcd
ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_ADVERTISE_CLIENT_URLS=http://host${i}:2379
ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://host${i}:2380
ETCD_INITIAL_CLUSTER=host0=http://host0:2380,host1=http://host1:2380,host2=http://host2:2380
ETCD_SNAPSHOT_COUNT=100
`,
  );
  await script(
    host,
    "useradd --system etcd; install /usr/local/bin/real-etcd /usr/local/bin/etcd; systemctl start etcd",
  );
}

/** Puts new keys through each host in turn. */
function startWriter(hosts: readonly Container[]) {
  const acknowledged: string[] = [];
  let isWriting = true;
  const writing = (async () => {
    for (let i = 0; isWriting; i++) {
      const request = {
        method: "POST",
        body: JSON.stringify({ key: btoa(`key${i}`) }),
        signal: AbortSignal.timeout(2_000),
      };
      const response = await fetch(`http://${hosts[i % hosts.length]?.endpoint}/v3/kv/put`, request).catch(
        () => undefined,
      );
      if (response?.ok) acknowledged.push(`key${i}`);
      await delay(10);
    }
  })();
  const stop = () => {
    isWriting = false;
    return writing;
  };
  return { acknowledged, stop };
}
