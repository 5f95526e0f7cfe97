// Tests that keys, values and names are rendered as plain text, whatever bytes they hold, and that downloads, the
// editor and diffs preserve every byte. Typed text must not be lost either.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { leaseId } from "../../../node/lib/ids.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { keyText } from "../../../node/lib/text/key-text.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { connect, put, valuesOf } from "../archive/support.ts";
import { button, card, goTo, handleDialog, openPage, screenshot, shows, startConsole } from "./support.ts";

const markup = '<img src=x onerror=alert(1)><script>alert(2)</script><b id="planted">';
const hostile = [
  Buffer.from(`${markup}.html`),
  Buffer.from("\x1b]0;title\x07\x1b[2Jline\r\nbreak\t\0"),
  Buffer.from([0xff, 0xfe, 0x2f, 0xc3, 0x28, 0x2f, 0xed, 0xa0, 0x80]),
  Buffer.from("\u202egpj.exe \\x41 %41 a+b &key=x #? javascript:alert(3)"),
  Buffer.from("\ufeff__proto__"),
  Buffer.from("//a//"),
];

for (const kind of isFull ? (["etcdlike", "etcd"] as const) : (["etcdlike"] as const)) {
  test(`${kind}: markup, escape sequences and invalid UTF-8 are shown as text, and survive a download and an edit`, async (t) => {
    const member = await startMember(t, { kind });
    const client = connect(t, member.clientUrl);
    await client.call(services.lease.leaseGrant, { ID: leaseId(-2n), TTL: 600 });
    for (const bytes of [...hostile, ...hostile])
      await client.call(
        services.kv.put,
        codecs.PutRequest.create({ key: bytes, value: bytes, lease: leaseId(-2n) }),
      );
    await etcdctl(member, "role", "add", markup);
    await etcdctl(member, "role", "grant-permission", markup, "read", markup);
    const page = await openPage(
      t,
      (await startConsole(t, ["--endpoints", member.endpoint, "--allow-writes"])).url,
    );
    const isText = async () => {
      assert.equal(await page.locator("#planted, main img, main script").count(), 0);
      assert.doesNotMatch(
        (await page.locator("main").textContent()) ?? "",
        /(?![\n\t])[\p{Cc}\p{Bidi_Control}\ufffd]/u,
      );
    };
    for (const [name, region] of [
      ["keys", "Browse"],
      ["usage", "Largest keys"],
      ["leases", "Leases"],
      ["users", "Roles"],
    ] as const) {
      await goTo(page, `#/${name}`);
      await shows(card(page, region), /<img src=x onerror=alert\(1\)>/);
      await isText();
    }
    for (const bytes of hostile) {
      await goTo(page, "#/leases");
      await page.getByRole("link", { name: keyText(bytes), exact: true }).click();
      await shows(card(page, "Value").locator(".path"), keyText(bytes));
      await button(page, "Text").click();
      await shows(page.locator('[aria-pressed="true"]'), "Text");
      await isText();
      const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
      assert.match(download.suggestedFilename(), /^\w[\w-]*\.(txt|bin)$/);
      assert.deepEqual(await readFile(await download.path()), bytes);
      await button(page, "Edit").click();
      await button(page, "Save").click();
      await shows(page.locator(".facts"), /Version\s+3/);
      const { kvs } = await client.call(services.kv.range, codecs.RangeRequest.create({ key: bytes }));
      assert.deepEqual(Buffer.from(kvs[0]?.value ?? []), bytes);
      await screenshot(page, `${kind} hostile ${hostile.indexOf(bytes)}`);
      await card(page, "Value").getByText("History").click();
      await page.getByText("version 1 ·").click();
      await page.locator(".diff .added").waitFor();
      await isText();
    }
  });
}

test("the editor and diffs preserve values exactly", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const page = await openPage(
    t,
    (await startConsole(t, ["--endpoints", member.endpoint, "--allow-writes"])).url,
  );
  const [dialog, editor] = [page.getByRole("dialog"), page.locator("textarea")];
  const clipboard = () => page.evaluate<string>("navigator.clipboard.readText()");

  await t.test("CRLF text is copied and edited with its line endings", async () => {
    await put(client, "app.ini", "[main]\r\nport=1\r\n");
    await goTo(page, "#/keys?key=app.ini");
    await shows(card(page, "Value"), /16 bytes[\s\S]*CRLF line endings/);
    for (const [noun, text] of [
      ["Key", "app.ini"],
      ["Value", "[main]\r\nport=1\r\n"],
    ] as const) {
      await button(page, `Copy ${noun.toLowerCase()}`).click();
      await button(page, `${noun} copied`).waitFor();
      assert.equal(await clipboard(), text);
    }
    await screenshot(page, "crlf");
    await button(page, "Edit").click();
    await editor.fill((await editor.inputValue()).replace("1", "2"));
    await button(page, "Save").click();
    await dialog.waitFor({ state: "detached" });
    assert.equal((await valuesOf(client))["app.ini"], "[main]\r\nport=2\r\n");
  });

  await t.test(
    "on a stale page, Delete and Download use the displayed version, and Edit loads the current version",
    async () => {
      await page.getByLabel("Live").uncheck();
      await put(client, "stale", "seen");
      await goTo(page, "#/keys?key=stale");
      await shows(page.locator("pre.value"), "seen");
      await put(client, "stale", "unseen");
      const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
      assert.equal(await readFile(await download.path(), "utf8"), "seen");
      await button(page, "Delete").click();
      await button(page, "Delete 1 key").click();
      await shows(dialog.getByRole("alert"), /Nothing was deleted/);
      await button(page, "Close").click();
      await shows(page.locator("pre.value"), "unseen");
      const revision = await put(client, "stale", '{"a":1}');
      await button(page, "Edit").click();
      await shows(dialog, RegExp(`still at revision ${revision}\\.`));
      assert.equal(await editor.inputValue(), '{"a":1}');
    },
  );

  await t.test(
    "the editor asks for confirmation before it discards typed text or saves invalid JSON",
    async () => {
      await editor.fill('{"a":2,}');
      await shows(dialog.getByRole("note"), /not valid JSON/);
      await screenshot(page, "invalid JSON");
      const leaveAttempts = [
        () => page.keyboard.press("Escape"),
        () => page.keyboard.press("Escape"),
        () => button(page, "Close").click(),
        () => page.evaluate("history.back()"),
        () => page.evaluate("setTimeout(() => location.reload())"),
      ];
      for (const leave of leaveAttempts) await handleDialog(page, "dismiss", leave);
      assert.match(page.url(), /key=stale$/);
      await page.route(
        "**/api/put",
        (route) => route.fulfill({ status: 401, json: { needs: "login", error: "Log in." } }),
        { times: 1 },
      );
      await handleDialog(page, "accept", () => button(page, "Save").click());
      await shows(dialog.getByRole("alert"), "Log in.");
      assert.match(await handleDialog(page, "dismiss", () => button(page, "Save").click()), /not valid JSON/);
      assert.equal(await editor.inputValue(), '{"a":2,}');
      assert.equal((await valuesOf(client))["stale"], '{"a":1}');
      await editor.fill('{"a":2}');
      await button(page, "Save").click();
      await shows(page.locator("pre.value"), '{\n  "a": 2\n}');
    },
  );

  await t.test("a difference in whitespace, line endings or escapes alone is shown", async () => {
    const rows = [
      ['{"a":1}', '{"a": 1}', '- {"a":1}\n+ {"a": 1}'],
      ["a", "a\n", "- a\n+ a↵"],
      ["a\n", "a\r\n", "- a\n+ a\\u000d"],
      ["\\u0007", "\x07", /^- 0+ +5c 75.*\n\+ 0+ +07/],
      ["a", "a ", "- a\n+ a "],
    ] as const;
    for (const [i, [before, after, expected]] of rows.entries()) {
      for (const value of [before, after]) await put(client, `diff${i}`, value);
      await goTo(page, `#/history?key=diff${i}`);
      await shows(page.locator(".diff .removed, .diff .added"), expected);
    }
    await shows(page.locator(".diff mark"), " ");
    await screenshot(page, "whitespace");
    await put(client, "diff4", "a ");
    await shows(card(page, /^Changed at/), /written again with the same value/);
    await goTo(page, "#/history?key=diff4&revision=2");
    await shows(page.getByRole("alert"), /did not exist at revision 2/);
  });

  await t.test("a link scrolls the tree to its key, even beyond the first page, in byte order", async () => {
    // As text, the escape \xff sorts before the letters.
    const names = [...Array.from({ length: 450 }, (_, i) => `p${100 + i}/x`), "\xff"];
    await Promise.all(
      names.map((name) => put(client, "", "", { key: Buffer.from(`pods/${name}`, "latin1") })),
    );
    for (const key of ["pods/p250/x", "pods/\\xff", "pods/p340/x"]) {
      await goTo(page, `#/keys?key=${encodeURIComponent(key)}`);
      const row = page.locator('[aria-selected="true"]').and(page.getByTitle(key, { exact: true }));
      const box = await row.boundingBox();
      assert.ok(box !== null && box.y > 100 && box.y < 830, `${key} is at ${box?.y}`);
    }
    await screenshot(page, "linked key");
  });
});
