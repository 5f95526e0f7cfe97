// Values and keys that are too large to show whole.

import assert from "node:assert/strict";
import { test } from "node:test";
import { codecs } from "../../../node/wire/codecs.ts";
import { services } from "../../../node/wire/services.ts";
import { startMember } from "../../tools/member.ts";
import { connect } from "../archive/support.ts";
import { api, card, openPage, shows, startConsole } from "./support.ts";

test("large or deeply nested values and long keys are truncated for display, and do not crash the console", async (t) => {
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
      const shown = await api(console, "value", { key, revision: 0, format, reveal: false });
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
