// Installs and removes the deb and the rpm on a host that has etcd's data. rpm runs on Debian here, so it cannot check
// the package's dependencies.
import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { checkout, packageVersion } from "../release/version.ts";
import { hostArch } from "./inputs.ts";
import { bootHost, script } from "./systemd-host.ts";
import { volumeOfEtcd } from "./volumes.ts";

const version = packageVersion();
const machine = hostArch === "arm64" ? "aarch64" : "x86_64";
const managers = {
  deb: {
    install: `dpkg --install /dist/etcdlike_${version}_${hostArch}.deb`,
    remove: "dpkg --purge etcdlike",
  },
  rpm: {
    install: `rpm --upgrade --replacepkgs --nodeps --force-debian /dist/etcdlike-${version}-1.${machine}.rpm`,
    remove: "rpm --erase --force-debian etcdlike",
  },
};
const dataChecksums = "find /var/lib/etcd /var/lib/private -type f -exec sha256sum {} + | sort";

for (const [kind, { install, remove }] of Object.entries(managers)) {
  test(`the ${kind} installs beside etcd's data, its unit runs a member, and removing it keeps all data`, async (t) => {
    const host = await bootHost(t);
    cpSync(await volumeOfEtcd(t, { dataDir: "default" }), join(host.root, "var/lib/etcd"), {
      recursive: true,
    });
    const etcdData = await script(host, dataChecksums);
    await script(host, `${install}; ! systemctl is-active etcdlike`);

    await assert.rejects(script(host, "systemctl start etcdlike"));
    assert.match(
      await script(host, "systemctl stop etcdlike; journalctl --sync; journalctl --unit etcdlike"),
      /\/var\/lib\/etcd\/default (may )?holds? a store/,
    );

    await script(
      host,
      `echo ETCD_DATA_DIR=/var/lib/etcdlike/default.etcd >/etc/default/etcdlike
      systemctl start etcdlike
      etcdlike put greeting hello
      ${install}
      etcdlike snapshot upload /root/snapshot.db --endpoints 127.0.0.1:2379
      systemctl stop etcdlike`,
    );
    const allData = await script(host, dataChecksums);
    for (const line of etcdData.trim().split("\n")) assert.ok(allData.includes(line), line);
    await script(
      host,
      `${remove}; test ! -e /usr/bin/etcdlike; test ! -e /usr/lib/systemd/system/etcdlike.service`,
    );
    assert.equal(await script(host, dataChecksums), allData);
    assert.match(
      await script(host, `${install}; systemctl start etcdlike; etcdlike get greeting`),
      /greeting\nhello\n$/,
    );

    const manual = readFileSync(join(checkout, "docs/hosts/install.md"), "utf8");
    const giveFilesBack = must(/^chown .*/m.exec(manual)?.[0], "the manual has the command");
    const afterDefrag = await script(
      host,
      `systemctl stop etcdlike
      etcdlike defrag --data-dir /var/lib/etcdlike/default.etcd
      ${giveFilesBack}
      ln -s /bin/false /usr/local/bin/etcdlike
      systemctl start etcdlike
      /usr/bin/etcdlike get greeting`,
    );
    assert.match(afterDefrag, /greeting\nhello\n$/);
  });
}
