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
import { ask, button, card, goTo, openPage, screenshot, shows, startConsole } from "./support.ts";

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

test("large and deeply nested values, and long keys, are shown in part and end nothing", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const laughs = Array.from({ length: 30 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`);
  const values = {
    deep: "[".repeat(500_000) + "]".repeat(500_000),
    wide: JSON.stringify(Array.from({ length: 200_000 }, (_, i) => i)),
    laughs: `a0: &a0 x\n${laughs.join("\n")}\n`,
    deepYaml: `a: 1\nb: ${"[".repeat(100_000)}\n`,
    lines: "a: \n".repeat(100_000),
    controls: "\x01".repeat(1_400_000),
    [`long${"/x".repeat(20_000)}`]: "",
  };
  const console = await startConsole(t, ["--endpoints", member.endpoint]);
  for (const [key, value] of Object.entries(values)) {
    await client.call(
      services.kv.put,
      codecs.PutRequest.create({ key: Buffer.from(key), value: Buffer.from(value) }),
    );
    for (const format of ["auto", "text", "json", "yaml", "hex"] as const) {
      const began = performance.now();
      const shown = await ask(console, "value", { key, revision: 0, format, reveal: false });
      assert.equal(shown?.bytes, value.length);
      assert.ok(
        shown.text.length <= 2 << 20,
        `${key.slice(0, 20)} as ${format} has ${shown.text.length} characters`,
      );
      if (performance.now() - began > 1_000)
        t.diagnostic(`${key} as ${format} took ${Math.round(performance.now() - began)} ms`);
    }
  }
  const page = await openPage(t, `${console.url}#/usage`);
  await shows(card(page, "Largest keys"), /controls[\s\S]*long\/x\/x/);
  await page
    .getByText(/^long\/x\/x/)
    .last()
    .click();
  await shows(card(page, "Value"), /The value is empty/);
});
