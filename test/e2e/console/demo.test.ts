// `etcdlike demo` in a browser, from its start to Ctrl-C.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { etcdlike, startCommand } from "../support/command.ts";
import { api, button, card, goTo, openPage, screenshot, shows, startConsole } from "./support.ts";

test("the demo shows elections and gaps in writes, only it has the controls, and Ctrl-C leaves nothing", async (t) => {
  const tempDir = scratchDir(t);
  const running = startCommand(["demo", "--listen=127.0.0.1:0"], {
    env: { TMPDIR: tempDir },
    timeoutMs: 600_000,
  });
  t.after(() => running.child.kill());
  await running.printed("Press Ctrl-C");
  await running.printed("token=");
  const demo = { url: running.stdout.trim(), running };
  const endpoints = /export ETCDCTL_ENDPOINTS=(\S+)/.exec(running.stderr)?.[1] ?? "";
  const page = await openPage(t, demo.url);
  const events = card(page, "Events");
  const leaderName = async () => {
    const leader = card(page, /^m\d$/).filter({ has: page.getByText("leader", { exact: true }) });
    await shows(leader, /^m\d\s+leader\s+Term\s+\d+\s+Commit index\s+[1-9][^m]*$/);
    return leader.getByRole("heading").innerText();
  };
  const click = async (name: string, action: string, role: RegExp) => {
    await button(card(page, name), action).click();
    await shows(card(page, name).locator(".badge"), role);
  };

  const first = await leaderName();
  await click(first, "Kill", /stopped/);
  await shows(events, /Writes resume after a gap of \d.*is elected leader.*asks for votes.*is killed/s);
  await click(first, "Restart", /follower|leader/);
  const second = await leaderName();
  await click(second, "Pause", /paused/);
  await shows(events, /Writes resume after a gap of \d.*is elected leader.*is paused/s);
  await screenshot(page, "demo after a pause");
  const third = await leaderName();
  assert.notEqual(third, second);
  await click(third, "Kill", /stopped/);
  await shows(page.getByRole("alert"), /No write has succeeded for .* 2 of the 3 members/);
  await screenshot(page, "demo without a quorum");
  await click(second, "Resume", /follower|leader/);
  await click(third, "Restart", /follower|leader/);
  await shows(page.getByRole("note"), /^Kill the leader/);
  assert.match(
    await etcdctl(endpoints, "get", "/demo/", "--prefix"),
    /^\/demo\/sensors\/attic\n\{"celsius":/,
  );
  await assert.rejects(api(demo, "control", { name: "m4", action: "kill" }), /name must be equal to one of/);
  const anonymous = { ...demo, url: demo.url.replace(/token=.*/, "token=x") };
  await assert.rejects(
    api(anonymous, "control", { name: "m1", action: "kill" }),
    /token is missing or wrong/,
  );

  const ordinary = await startConsole(t, [`--endpoints=${endpoints}`, "--allow-writes"]);
  await assert.rejects(api(ordinary, "control", { name: "m1", action: "kill" }), /no such page/);
  const other = await openPage(t, ordinary.url);
  await shows(other.getByRole("navigation").getByRole("link"), /^Overview\nKeys\n/);

  await click(first, "Pause", /paused/);
  const pids = String(execFileSync("pgrep", ["-P", String(running.child.pid)])).match(/\d+/g) ?? [];
  assert.deepEqual([pids.length, readdirSync(tempDir).length], [4, 1]);
  running.child.kill("SIGINT");
  assert.equal((await running.finished).code, 0, running.stderr);
  assert.deepEqual([pids.filter((pid) => existsSync(`/proc/${pid}`)), readdirSync(tempDir)], [[], []]);
});

test("the demo can be reloaded and restarted while all its members are down", async (t) => {
  const running = startCommand(["demo", "--listen=127.0.0.1:0"], {
    env: { TMPDIR: scratchDir(t) },
    timeoutMs: 600_000,
  });
  t.after(() => running.child.kill());
  await running.printed("token=");
  const page = await openPage(t, running.stdout.trim());
  const names = ["m1", "m2", "m3"];
  for (const [fault, state, remedy] of [
    ["Kill", /stopped/, "Restart"],
    ["Pause", /paused/, "Resume"],
  ] as const) {
    for (const name of names) {
      await button(card(page, name), fault).click();
      await shows(card(page, name).locator(".badge"), state);
    }
    await goTo(page, "#/overview");
    await page.reload();
    await shows(page.getByRole("alert"), /No member responds/);
    await goTo(page, "#/demo");
    await page.reload();
    await shows(page.getByRole("alert"), /No write has succeeded/);
    for (const name of names) await button(card(page, name), remedy).click();
    await shows(page.getByRole("note"), /^Kill the leader/);
  }
  running.child.kill("SIGINT");
  assert.equal((await running.finished).code, 0, running.stderr);
});

test("the demo rejects an address that others could reach", async () => {
  const { code, stderr } = await etcdlike("demo", "--listen=:0");
  assert.match(stderr, /0\.0\.0\.0 is not a loopback address, so the demo cannot listen on it\n$/);
  assert.equal(code, 2);
});
