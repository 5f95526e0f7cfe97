// Runs the archiver's unit beside a real etcd under a real systemd, with the commands of docs/guides/patroni-recovery.md.
import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { compatibleVersion } from "../../node/lib/version.ts";
import { checkout, packageVersion } from "../release/version.ts";
import { toolPath } from "../tools/toolchain.ts";
import type { Container } from "./container.ts";
import { hostArch } from "./inputs.ts";
import { bootHost, script } from "./systemd-host.ts";

const version = packageVersion();
const settingsFile = "/etc/default/etcdlike-archive";
const loadSettings = `set -a; . ${settingsFile}; set +a\n`;
const config = "/service/demo/config";

/** Returns the shell block of a page that contains the text. */
function blockWith(text: string, page = "guides/patroni-recovery.md"): string {
  const blocks = readFileSync(join(checkout, "docs", page), "utf8").matchAll(/```sh\n(.*?)```/gs);
  return must([...blocks].find(([block]) => block.includes(text))?.[1], "the page has the command");
}

const installations = {
  deb: `dpkg --install /dist/etcdlike_${version}_${hostArch}.deb`,
  rpm: `rpm --upgrade --replacepkgs --nodeps --force-debian /dist/etcdlike-${version}-1.${hostArch === "arm64" ? "aarch64" : "x86_64"}.rpm`,
  tarball: `cd /root; tar --extract --strip-components 1 --file /dist/etcd-v${compatibleVersion}-linux-${hostArch}.tar.gz
    ${blockWith("etcdlike-archive.env", "hosts/install.md")}`,
};

async function hostWithEtcd(t: TestContext): Promise<Container> {
  const host = await bootHost(t);
  for (const tool of ["etcd", "etcdctl"])
    copyFileSync(await toolPath(tool), join(host.root, "usr/local/bin", tool));
  writeFileSync(
    join(host.root, "etc/systemd/system/etcd.service"),
    "[Service]\nType=notify\nUser=etcd\nStateDirectory=etcd\nExecStart=/usr/local/bin/etcd --name m1 --data-dir /var/lib/etcd\n",
  );
  await script(host, "useradd --system etcd; systemctl start etcd");
  return host;
}

/** Archives into a directory, as docs/hosts/install.md describes. */
async function startArchiver(host: Container): Promise<void> {
  const dropIns = join(host.root, "etc/systemd/system/etcdlike-archive.service.d");
  mkdirSync(dropIns);
  writeFileSync(join(dropIns, "override.conf"), "[Service]\nReadWritePaths=/mnt/backups\n");
  appendFileSync(join(host.root, settingsFile), "ARCHIVE_LOCATION=/mnt/backups\n");
  await script(
    host,
    `install --directory --owner etcd /mnt/backups; systemctl daemon-reload\n${blockWith("enable --now")}`,
  );
  await untilStatus(host, /^1 /m);
}

async function untilStatus(host: Container, expected: RegExp): Promise<void> {
  const matches = async () => expected.test(await script(host, blockWith("archive status")).catch(() => ""));
  await eventually(`archive status matches ${expected}`, matches, 300_000).catch(async (cause: unknown) => {
    throw new Error(await script(host, "journalctl --unit etcdlike-archive --lines 30"), { cause });
  });
}

const archiverPid = async (host: Container) =>
  (await script(host, "systemctl show --value --property MainPID etcdlike-archive")).trim();

for (const [kind, install] of Object.entries(installations)) {
  test(`the ${kind} starts nothing and leaves a running etcd alone, and its unit archives that etcd`, async (t) => {
    const host = await hostWithEtcd(t);
    const stateOfEtcd =
      "systemctl show --property MainPID etcd; cat /etc/passwd; cksum /usr/local/bin/etcd /usr/local/bin/etcdctl";
    const state = await script(host, stateOfEtcd);
    await script(host, install);
    assert.equal(
      await script(
        host,
        `systemctl is-enabled etcdlike-archive || systemctl is-active etcdlike-archive || stat -c %a ${settingsFile}`,
      ),
      "disabled\ninactive\n600\n",
    );
    await startArchiver(host);
    assert.match(await script(host, loadSettings + blockWith("archive rehearse")), /"isCompared":true/);
    if (kind !== "tarball")
      assert.match(await script(host, `${install}; cat ${settingsFile}`), /=\/mnt\/backups\n$/);
    assert.equal(await script(host, stateOfEtcd), state);
  });
}

test("the unit starts on a host whose temporary directories are mounted with noexec", async (t) => {
  const host = await hostWithEtcd(t);
  await script(host, installations.deb);
  await script(
    host,
    "for dir in /tmp /var/tmp /dev/shm; do mount -t tmpfs -o noexec,mode=1777 tmpfs $dir; done",
  );
  await startArchiver(host);
  assert.equal(await script(host, "find /mnt/backups -mindepth 1 -perm /077"), "");
});

test("the unit archives to object storage only with a recipient, or with the choice of none", async (t) => {
  const host = await hostWithEtcd(t);
  await script(host, installations.deb);
  const settings = `ARCHIVE_LOCATION=s3://backups/etcd
STORAGE_FLAGS="--s3-endpoint http://127.0.0.1:9000 --s3-path-style"
AWS_ACCESS_KEY_ID=id
AWS_SECRET_ACCESS_KEY=key
`;
  appendFileSync(join(host.root, settingsFile), settings);
  const logs = (text: string) =>
    eventually(`the unit logs ${text}`, async () =>
      (await script(host, "journalctl --unit etcdlike-archive")).includes(text),
    );
  await script(host, "systemctl start etcdlike-archive");
  await logs("age-keygen");
  await script(host, `sed -i /REQUIRE_ENCRYPTION/s/^#// ${settingsFile}; systemctl restart etcdlike-archive`);
  await logs("ECONNREFUSED");
});

test("the unit cannot write etcd's files, is restarted, and continues after the guide's undo and restore", async (t) => {
  const host = await hostWithEtcd(t);
  await script(host, installations.deb);
  await startArchiver(host);
  const pid = await archiverPid(host);
  assert.equal(await script(host, `ps -o user= ${pid}`), "etcd\n");
  await assert.rejects(
    script(host, `nsenter --target ${pid} --mount touch /var/lib/etcd/member/wal/x`),
    /Read-only file system/,
  );
  await script(host, `kill -KILL ${pid}`);
  await eventually("the archiver is restarted", async () => ![pid, "0"].includes(await archiverPid(host)));

  await script(
    host,
    `etcdctl put ${config} good; etcdctl put /service/demo/leader one; etcdctl put ${config} bad; etcdctl compact 4`,
  );
  await untilStatus(host, /Z +\d+ +4 /);
  assert.match(await script(host, loadSettings + blockWith("archive log")), / 2 .* put .*\n.* 4 .* put /);
  const values = "etcdctl get --prefix /service/ --print-value-only";
  await script(host, loadSettings + blockWith("etcdlike undo").replace("41", "3 --yes"));
  assert.equal(await script(host, values), "good\none\n");

  const restore = blockWith("archive restore")
    .replace("41", "4")
    .replace(/,m2=\S+/, "")
    .replaceAll("10.0.0.1", "localhost");
  await script(
    host,
    `${loadSettings}systemctl stop etcd\n${restore}\nsystemctl start etcd\n${blockWith("etcdctl del")}`,
  );
  assert.equal(await script(host, values), "bad\n");
  await untilStatus(host, /^2 .* 1\n/m);
});
