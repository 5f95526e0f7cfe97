// Keys, values and names stay text in the page and in downloads, whatever bytes they hold.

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
import { connect } from "../archive/support.ts";
import { button, card, goTo, openPage, screenshot, shows, startConsole } from "./support.ts";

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
  test(`${kind}: markup, escape sequences and invalid UTF-8 stay text, and survive a download and an edit`, async (t) => {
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
