// Tests every page of the console in Chromium: on 3 etcdlike members, on 3 etcd members, and on a snapshot of each.

import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { leaseId, noNode } from "../../../node/lib/ids.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { AlarmAction, AlarmType } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import { Cluster } from "../../tools/cluster.ts";
import { etcdctl, etcdctlCommand, etcdctlLines } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { connect, put, valuesOf } from "../archive/support.ts";
import { Running } from "../support/command.ts";
import {
  api,
  button,
  card,
  goTo,
  handleDialog,
  openPage,
  screenshot,
  shows,
  startConsole,
  treeItem,
} from "./support.ts";

const config = (replicas: number) =>
  JSON.stringify({ name: "shop", replicas, regions: ["eu", "us"], id: 12 }).replace(
    ":12",
    ":9007199254740993",
  );

async function fill(t: TestContext, member: Member, client: MemberClient) {
  for (let i = 0; i < 250; i++)
    await put(client, `/app/sessions/${String(i).padStart(3, "0")}`, "s".repeat(200));
  for (let i = 0; i < 6; i++) await put(client, "/app/cache/catalog", String(i).repeat(20_000));
  await put(client, "/app/gone", "last words");
  const before = await put(client, "/app/config", config(2));
  await put(client, "/app/config", config(3));
  await etcdctl(member, "del", "/app/gone");
  await put(client, "/infra/dns.yaml", "zone: example.com\nttl: 300\n");
  await put(client, "/infra/blob", "\0\x01\x02");
  const { ID } = await client.call(services.lease.leaseGrant, { ID: leaseId(0xabcn), TTL: 3_600 });
  await put(client, "/app/workers/one", "alive", { lease: ID });
  await etcdctl(member, "user", "add", "ada:secret");
  await etcdctl(member, "role", "add", "shop");
  await etcdctl(member, "role", "grant-permission", "shop", "readwrite", "/app/", "--prefix");
  await etcdctl(member, "user", "grant-role", "ada", "shop");
  const contenders = [];
  for (let i = 1; i <= 2; i++) {
    const contender = new Running(await etcdctlCommand(member, "lock", "/locks/deploy", "--ttl=600"), {
      timeoutMs: 600_000,
    });
    t.after(() => contender.child.kill("SIGKILL"));
    const keys = async () => Object.keys(await valuesOf(client)).filter((key) => key.startsWith("/locks/"));
    while ((await keys()).length < i) assert.equal(contender.child.exitCode, null, contender.stderr);
    contenders.push(contender);
  }
  const [holder] = contenders as [Running];
  await holder.printed("/locks/deploy/");
  return { before, holder: holder.stdout.trim().split("/").at(-1) };
}

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`${kind}: every page of the console works`, async (t) => {
    const cluster = await Cluster.start({ kinds: [kind, kind, kind], isVerified: false });
    t.after(() => cluster.stop());
    const member = cluster.member(0).process as Member;
    const client = connect(t, member.clientUrl);
    const { before, holder } = await fill(t, member, client);
    const snapshot = join(scratchDir(t), "backup.db");
    await etcdctl(member, "snapshot", "save", snapshot);
    const served = await startConsole(t, ["--cluster", "--allow-writes"], {
      ETCDCTL_ENDPOINTS: member.endpoint,
    });
    const { url } = served;
    const step = (name: string, work: (t: TestContext) => Promise<void>) => t.test(`${kind}: ${name}`, work);

    await step("Overview shows the members, the leader and live charts", async (t) => {
      const page = await openPage(t, url);
      await shows(page.locator("main"), /no problem was found[\s\S]*3 of 3/);
      await shows(
        card(page, "Members"),
        /m0\s+[0-9a-f]{8,16}\s+(leader|follower)[\s\S]*m1[\s\S]*m2[\s\S]*2\.1 GB/,
      );
      assert.equal(await card(page, "Members").getByText("leader").count(), 1);
      let isWriting = true;
      const writing = (async () => {
        while (isWriting) await put(client, "/infra/load", "x");
      })();
      await shows(card(page, "Throughput"), /Writes [1-9]/).finally(() => {
        isWriting = false;
      });
      await writing;
      await shows(card(page, "Latency"), /Linearizable read \d.*\s+WAL sync p99 \d/);
    });

    await step("Keys supports keyboard navigation, formats, search and live updates", async (t) => {
      const page = await openPage(t, url);
      await shows(page.locator("h1"), "Overview");
      await page.keyboard.press("2");
      await treeItem(page, "app/").focus();
      await page.keyboard.press("ArrowRight");
      await treeItem(page, "config").waitFor();
      for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await page.keyboard.press(key);
      const value = page.locator("pre.value");
      await shows(value, /^\{\n {2}"name": "shop",\n {2}"replicas": 3,[\s\S]*9007199254740993/);
      if (kind === "etcdlike") await shows(treeItem(page, "sessions/"), /250 keys/);
      await screenshot(page, `${kind} keys`);
      await button(page, "YAML").click();
      await shows(value, "name: shop\nreplicas: 3\nregions:\n  - eu\n  - us\nid: 9007199254740993\n");
      await button(page, "Hex").click();
      await shows(value, /^00000000 {2}7b 22 6e/);
      await button(page, "Text").click();
      await shows(value, config(3));
      await put(client, "/app/config", config(4));
      await put(client, "/app/fresh", "new");
      await shows(value, config(4));
      await treeItem(page, "fresh").waitFor();
      await treeItem(page, "sessions/").click();
      await shows(card(page, "Prefix"), /250 keys/);
      await page.getByText("Show more").click();
      await treeItem(page, "249").waitFor();
      await page.keyboard.press("/");
      for (const [pattern, expected] of [
        ["dns", "/infra/dns.yaml"],
        ["/app/*/24?", /240\n[\s\S]*249$/],
        ["nothing", ""],
      ] as const) {
        await page.getByLabel("Search keys").fill(pattern);
        await page.keyboard.press("Enter");
        await shows(page.locator(".results .key"), expected);
      }
      await shows(card(page, "Browse"), /No key matches/);
      await put(client, "/infra/nothing", "");
      await shows(page.locator(".results .key"), "/infra/nothing");
    });

    await step("a copied link has no token, and opens the same view; the theme is kept", async (t) => {
      const page = await openPage(t, `${url}#/keys?key=/infra/dns.yaml`);
      await button(page, "Copy link").click();
      await button(page, "Link copied").waitFor();
      const link = await page.evaluate<string>("navigator.clipboard.readText()");
      assert.equal(link, new URL("/#/keys?key=/infra/dns.yaml", url).href);
      const background = () => page.evaluate("getComputedStyle(document.body).backgroundColor");
      const light = await background();
      await page.keyboard.press("t");
      await page.goto(link);
      await shows(page.locator("pre.value"), "zone: example.com\nttl: 300\n");
      assert.notEqual(await background(), light);
    });

    await step("an edit is a compare-and-swap, and a deletion shows its count", async (t) => {
      const page = await openPage(t, `${url}#/keys`);
      const dialog = page.getByRole("dialog");
      await button(page, "New key").click();
      await dialog.getByLabel("Key").fill("/edits/a");
      await dialog.locator("textarea").fill("one\ntwo");
      await button(page, "Save").click();
      await shows(page.locator("pre.value"), "one\ntwo");
      await button(page, "Edit").click();
      await dialog.locator("textarea").fill("mine");
      await put(client, "/edits/a", "theirs", { lease: leaseId(0xabcn) });
      await shows(page.locator("pre.value"), "theirs");
      assert.equal(await dialog.locator("textarea").inputValue(), "mine");
      await button(page, "Save").click();
      await shows(dialog.getByRole("alert"), /Nothing was written: the key has changed since revision \d+/);
      assert.equal((await valuesOf(client))["/edits/a"], "theirs");
      await handleDialog(page, "accept", () => page.keyboard.press("Escape"));
      await button(page, "Edit").click();
      await dialog.locator("textarea").fill("mine");
      await button(page, "Save").click();
      await shows(page.locator("pre.value"), "mine");
      const { kvs } = await client.call(
        services.kv.range,
        codecs.RangeRequest.create({ key: utf8("/edits/a") }),
      );
      assert.equal(kvs[0]?.lease, leaseId(0xabcn));

      await goTo(page, "#/keys?prefix=/edits/");
      await button(card(page, "Prefix"), "Delete").click();
      await button(page, "Delete 1 key").waitFor();
      await put(client, "/edits/b", "not counted");
      await button(page, "Delete 1 key").click();
      await shows(dialog.getByRole("alert"), /Nothing was deleted/);
      await button(page, "Delete 2 keys").click();
      await shows(card(page, "Prefix"), /0 keys/);
    });

    await step("History shows diffs, deleted keys and a past revision, and applies an undo", async (t) => {
      const page = await openPage(t, `${url}#/history?key=/app/config`);
      await shows(page.locator(".diff .removed, .diff .added"), '-   "replicas": 3,\n+   "replicas": 4,');
      await screenshot(page, `${kind} history`);
      await page.getByText(`Revision ${before}`, { exact: true }).click();
      await shows(card(page, `Created at revision ${before}`), /\+ {3}"replicas": 2,/);
      await goTo(page, "#/history?key=/app/gone");
      await shows(card(page, /^Deleted at revision/), /- last words/);

      await page.getByText("A prefix").click();
      await page.getByLabel("Revision").fill(String(before));
      await button(page, "Show").click();
      await treeItem(page, "gone").click();
      await shows(page.locator("pre.value"), "last words");
      assert.equal(await treeItem(page, "fresh").count(), 0);
      await button(page, "Preview undo").click();
      await shows(page.getByRole("dialog"), /1 to create, 1 to change, 2 to delete, 0 to skip/);
      await screenshot(page, `${kind} undo`);
      await put(client, "/app/fresh", "changed after the preview");
      await button(page, "Put back 2 keys and delete 2 keys").click();
      await shows(page.getByRole("dialog"), /Put back 2 keys and deleted 1 key\. Left 1 key alone/);
      const values = await valuesOf(client);
      assert.deepEqual(
        ["config", "gone", "fresh", "workers/one"].map((name) => values[`/app/${name}`]),
        [config(2), "last words", "changed after the preview", undefined],
      );
      await put(client, "/app/workers/one", "alive", { lease: leaseId(0xabcn) });
    });

    await step(
      "a deleted key is restored from Recent changes, and an undo covers only the prefix in the form",
      async (t) => {
        const page = await openPage(t, `${url}#/history?prefix=routes/`);
        const dialog = page.getByRole("dialog");
        await shows(card(page, "Recent changes"), /no older changes/);
        const { items, end } = await api(served, "recent", { prefix: "/app/sessions/" });
        assert.deepEqual([items.length, items[0]?.keys[0]?.key, end], [50, "/app/sessions/249", "more"]);
        const created = await put(client, "routes/1", "one");
        await client.call(
          services.kv.deleteRange,
          codecs.DeleteRangeRequest.create({ key: utf8("routes/1") }),
        );
        await put(client, "routes/10", "ten");
        await put(client, "billing/new", "");
        const time = kind === "etcd" ? "–" : "\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d";
        await shows(
          card(page, "Recent changes"),
          RegExp(`created\\s*routes/10\\s[^]*${created + 1}\\s+${time}\\s+deleted\\s*routes/1\\s`),
        );
        await screenshot(page, `${kind} recent`);
        await page.getByRole("link", { name: "routes/1", exact: true }).first().click();
        await button(page, "Restore the deleted value").click();
        await shows(
          dialog,
          RegExp(`the key routes/1 to revision ${created}[^]*1 to create, 0 to change, 0 to delete`),
        );
        await screenshot(page, `${kind} restore`);
        await button(page, "Put back 1 key").click();
        await shows(dialog.getByRole("note"), "Put back 1 key.");
        await button(page, "Close").click();
        await put(client, "routes/1", "two");
        await goTo(page, `#/history?key=routes/1&revision=${created}`);
        await button(page, "Restore this version").click();
        await button(page, "Put back 1 key").click();
        await shows(dialog.getByRole("note"), "Put back 1 key.");
        await button(page, "Close").click();
        const values = await valuesOf(client);
        assert.deepEqual([values["routes/1"], values["routes/10"]], ["one", "ten"]);

        await goTo(page, `#/history?prefix=&revision=${before}`);
        await card(page, `Keys at revision ${before}`).waitFor();
        await page.getByLabel("Prefix").fill("routes/");
        await page.getByLabel("Revision", { exact: true }).fill(String(created));
        await button(page, "Preview undo").click();
        await shows(
          dialog,
          RegExp(
            `start with routes/ to revision ${created}[^]*0 to create, 0 to change, 1 to delete[^]*Delete 1 key`,
          ),
        );
      },
    );

    await step("the separator applies to the tree and to Usage, and is part of a link", async (t) => {
      await put(client, "session:a:1", "x");
      await put(client, "session:b", "x");
      const page = await openPage(t, `${url}#/keys?key=session:a:1`);
      await treeItem(page, "session:b").waitFor();
      await page.getByLabel("Separator").fill(":");
      for (const name of ["session:", "a:", "1", "b"]) await treeItem(page, name).waitFor();
      assert.match(page.url(), /separator=%3A$/);
      await goTo(page, "#/usage?prefix=session:");
      await shows(card(page, "Largest prefixes").getByRole("link"), "session:a:");
    });

    await step("History pages through many versions, and finds a revision by time", async (t) => {
      const page = await openPage(t, `${url}#/history?prefix=/counter`);
      for (let i = 1; i <= 30; i++) await put(client, "/counter", `count ${i}`);
      if (kind === "etcd") await shows(page.locator("main"), /by time needs an etcdlike server/);
      else {
        // The time field has a resolution of 1 second.
        await sleep(3_000);
        const time = await page.evaluate<string>(
          "new Date().toLocaleString('sv').replace(' ', 'T').replace(/:00$/, '')",
        );
        await sleep(2_000);
        await put(client, "/counter-later", "");
        await page.getByLabel("or time").fill(time);
        await button(page, "Show").click();
        await shows(page.getByRole("treeitem"), "/counter");
      }
      await goTo(page, "#/history?key=/counter");
      await button(page, "Show older").click();
      await shows(page.locator(".diff"), /^- count 4\n\+ count 5$/);
      await shows(card(page, "Versions"), /version 1 [\s\S]*The key was created here/);
    });

    await step("Usage shows the treemap, and says which lists need etcdlike", async (t) => {
      const page = await openPage(t, `${url}#/usage`);
      await shows(
        card(page, "Largest keys").locator("tbody tr").first(),
        kind === "etcd" ? /^\/app\/cache\/catalog\s+20 kB$/ : /^\/app\/cache\/catalog\s+20 kB\s+100 kB$/,
      );
      if (kind === "etcd") await shows(page.getByRole("note"), /need an etcdlike server/);
      else {
        await shows(card(page, "Busiest clients"), /127\.0\.0\.1/);
        await shows(card(page, "Most rewritten keys"), /\/infra\/load/);
      }
      await page.locator('.tile[title^="/app/sessions/\\a "]').click({ position: { x: 10, y: 10 } });
      await shows(card(page, "Treemap").locator(".card-head"), /\/app\/sessions\/\s+250 keys/);
    });

    await step("Leases shows TTLs, keys and locks, and Users shows roles and key ranges", async (t) => {
      const page = await openPage(t, `${url}#/leases`);
      await shows(
        card(page, "Leases"),
        /3 leases[\s\S]*0*abc\s+1 h\s+\d+ min( \d+ s)?\s+\/app\/workers\/one/,
      );
      await shows(
        card(page, "Locks and elections"),
        new RegExp(`/locks/deploy\\s+0*${holder}\\s+[0-9a-f]+\\s*$`),
      );
      await screenshot(page, `${kind} leases`);
      await page.keyboard.press("6");
      await shows(
        page.locator("main"),
        /Authentication is disabled[\s\S]*ada\s+shop[\s\S]*shop\s+read and write\s*prefix \/app\//,
      );
    });

    await step("a compacted revision, a lost member and a lost quorum are explained", async (t) => {
      await etcdctl(member, "compact", String(before + 1));
      const page = await openPage(t, `${url}#/history?prefix=/app/&revision=${before}`);
      await shows(page.getByRole("alert"), new RegExp(`Revision ${before} has been compacted.*an archive`));
      const single = await startConsole(t, ["--endpoints", cluster.member(2).process?.endpoint ?? ""]);
      const partial = await openPage(t, single.url);
      await shows(
        partial.locator("main"),
        /of m0 were not checked\. It has a peer connection to m2[\s\S]*1 of 3 2 not checked/,
      );
      assert.equal(await partial.locator(".notice.good").count(), 0);
      assert.equal((await api(single, "top", {}))?.unaskedCount, kind === "etcd" ? undefined : 2);
      assert.equal((await api(single, "recent", { prefix: "/app/sessions/" })).end, "compacted");
      await goTo(page, "#/overview");
      await cluster.kill(cluster.member(0));
      await shows(partial.locator(".notice.warning"), /m0 is unreachable from m2/);
      await screenshot(partial, `${kind} one endpoint`);
      await shows(page.locator(".notice.warning"), /m0 does not respond: connection refused/);
      await cluster.kill(cluster.member(1));
      await shows(page.getByRole("alert"), /no leader, so it accepts no writes\. Not responding: m0, m1\./);
      await screenshot(page, `${kind} quorum`);
      await button(page, "Runbook").click();
      await shows(page.getByRole("dialog"), /What it means\s+A majority of the voting members/);
      await screenshot(page, `${kind} runbook`);
      await goTo(page, "#/keys?key=/app/gone");
      await shows(page.locator("pre.value"), "last words");
    });

    await step("a snapshot is shown read-only, and leaves no temporary files", async (t) => {
      const scratch = scratchDir(t);
      const { url, running } = await startConsole(t, ["--snapshot", snapshot, "--scratch-dir", scratch]);
      const page = await openPage(t, url);
      await shows(
        page.locator("main"),
        /backup\.db\s+snapshot\s+read-only[\s\S]*revisions 1 to[\s\S]*m0[\s\S]*m2/,
      );
      await goTo(page, "#/keys?key=/app/config&search=conf");
      await shows(page.locator("pre.value"), /"replicas": 3/);
      await shows(page.locator(".results .key"), "/app/config");
      assert.equal(await button(page, "Edit").count(), 0);
      await page.getByText("Back to the tree").click();
      await shows(treeItem(page, "sessions/"), /250 keys/);
      await goTo(page, "#/history?key=/app/gone");
      await shows(card(page, /^Deleted at revision/), /- last words/);
      await goTo(page, "#/history?prefix=/app/g");
      await shows(card(page, "Recent changes"), /deleted\s*\/app\/gone[\s\S]*created\s*\/app\/gone/);
      await goTo(page, "#/usage");
      await shows(card(page, "Largest keys"), /\/app\/cache\/catalog\s+20 kB\s+100 kB/);
      await goTo(page, "#/leases");
      await shows(page.locator("main"), /\/locks\/deploy[\s\S]*abc\s+1 h\s+–\s+\/app\/workers\/one/);
      await goTo(page, "#/users");
      await shows(card(page, "Roles"), /shop\s+read and write/);
      running.child.kill("SIGTERM");
      await running.finished;
      assert.deepEqual(await readdir(scratch), []);
      await goTo(page, "#/usage");
      await shows(page.getByRole("alert"), /server does not respond/);
    });
  });
}

test("Usage shows the prefix quotas, fullest first", async (t) => {
  const file = join(await scratchDir(t), "quotas");
  await writeFile(file, "- {prefix: /t/*/, bytes: 10kB}\n- {prefix: /<b>/, keys: 4}\n");
  const member = await startMember(t, { kind: "etcdlike", flags: [`--prefix-quota-file=${file}`] });
  await etcdctlLines(member, [`put /t/a/k ${"v".repeat(9_000)}`, "put /<b>/k v"]);
  const { url } = await startConsole(t, ["--endpoints", member.endpoint]);
  const page = await openPage(t, `${url}#/usage`);
  await shows(card(page, "Prefix quotas"), /\/t\/a\/\s+9 kB of 10 kB\s+1\s+\/<b>\/\s+\d+ B\s+1 of 4/);
  await screenshot(page, "quotas");
});

test("with --compact-near-quota, Overview warns about the space in use and not about the file", async (t) => {
  const quotaBytes = 40_000_000;
  const flags = ["--compact-near-quota", `--quota-backend-bytes=${quotaBytes}`];
  const member = await startMember(t, { kind: "etcdlike", flags });
  const client = connect(t, member.clientUrl);
  const running = await startConsole(t, ["--endpoints", member.endpoint]);
  const status = async () => (await api(running, "overview", {})).members[0]?.status;
  for (let i = 0; i < 35; i++) await put(client, `k${i}`, "v".repeat(1_000_000));
  await eventually("the warning", async () => (await status())?.isNearQuota === true);
  await etcdctl(member, "del", "--prefix", "k1");
  await etcdctl(member, "compact", String(await put(client, "a", "")));
  await eventually("no warning", async () => (await status())?.isNearQuota === false);
  assert.ok(Number((await status())?.sizeBytes) > 0.85 * quotaBytes);
});

test("the pages handle edge cases on a single member", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const served = await startConsole(t, ["--endpoints", member.endpoint]);

  await t.test("Leases finds the holder of a lock among more than 1,000 waiters", async () => {
    const contend = async (id: number) => {
      const { ID } = await client.call(services.lease.leaseGrant, { ID: leaseId(BigInt(id)), TTL: 600 });
      await put(client, `lock/${id.toString(16)}`, "", { lease: ID });
    };
    // The holder's key sorts last, beyond the 1,000 keys that the console reads.
    await contend(0xffff);
    await contend(0xfffe);
    for (let first = 0x1000; first < 0x1000 + 1_000; first += 100)
      await Promise.all(Array.from({ length: 100 }, (_, i) => contend(first + i)));
    const { locks } = await api(served, "leases", { start: "" });
    assert.deepEqual(
      locks.map(({ name, queue }) => [name, queue.length, queue[0]?.key, queue[1]?.key]),
      [["lock", 1_000, "lock/ffff", "lock/fffe"]],
    );
  });

  await t.test("Overview shows an alarm that has member ID 0", async (t) => {
    const setAlarm = (action: AlarmAction) =>
      client.call(services.maintenance.alarm, { action, memberID: noNode, alarm: AlarmType.NOSPACE });
    await setAlarm(AlarmAction.ACTIVATE);
    t.after(() => setAlarm(AlarmAction.DEACTIVATE));
    const { alarms, problems } = await api(served, "overview", {});
    assert.deepEqual(alarms, [{ member: "0", alarm: "NOSPACE" }]);
    assert.match(problems[0]?.text ?? "", /^A member has raised the NOSPACE alarm/);
  });

  await t.test("Users shows a new user without a reload", async (t) => {
    const page = await openPage(t, `${served.url}#/users`);
    await shows(card(page, "Users"), /No users/);
    await etcdctl(member, "user", "add", "ada:secret");
    await shows(card(page, "Users"), /ada/);
  });

  await t.test("an undo shows the cluster's error for a rejected write", async (t) => {
    await put(client, "app/locked", "old");
    const revision = await put(client, "app/open", "old");
    for (const key of ["app/locked", "app/open"]) await put(client, key, "new");
    await etcdctlLines(member, [
      "user add root:top",
      "user grant-role root root",
      "user add bob:secret",
      "role add app",
      "role grant-permission app read app/ --prefix",
      "role grant-permission app readwrite app/open",
      "user grant-role bob app",
      "auth enable",
    ]);
    const flags = ["--endpoints", member.endpoint, "--user", "bob:secret", "--allow-writes"];
    const { url } = await startConsole(t, flags);
    const page = await openPage(t, `${url}#/history?prefix=app/&revision=${revision}`);
    await button(page, "Preview undo").click();
    await button(page, "Put back 2 keys").click();
    await shows(
      page.getByRole("dialog").getByRole("note"),
      "Put back 1 key. Left 1 key alone. The cluster rejected a write: etcdserver: permission denied.",
    );
  });
});
