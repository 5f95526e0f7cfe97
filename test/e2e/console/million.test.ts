// With 1 million keys (100,000 in a short run), the console must find an oversized key and a hot client that the test
// creates. Timings are reported, not asserted.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { connect, put } from "../archive/support.ts";
import { putRegistryKeys } from "../usage/support.ts";
import { card, goTo, openPage, screenshot, shows, startConsole, treeItem } from "./support.ts";

const keyCount = isFull ? 1_000_000 : 100_000;
const countText = (count: number) => count.toLocaleString("en");
/** Each namespace has 1,000 keys. The Pods begin at 60% of the keys. */
const namespaceOf = (position: number) => `ns-${String(Math.floor(position / 1000)).padStart(4, "0")}`;
const lastName = `${namespaceOf(keyCount - 1)}/object-0999`;
const hog = "/registry/configmaps/ns-0042/build-cache";

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`${kind}: the tree, search and Usage page work with ${countText(keyCount)} keys`, async (t) => {
    const dataDir = join(scratchDir(t), "data");
    const loaded = await startMember(t, { kind, dataDir });
    const client = connect(t, loaded.clientUrl);
    await putRegistryKeys(client, { count: keyCount, valueBytes: 64, isSorted: true });
    for (let i = 0; i < 60; i++) await put(client, hog, String(i % 10).repeat(1_000_000));
    // A restart removes the client that loaded the keys from the traffic statistics.
    await loaded.stop();
    const member = await startMember(t, { kind, dataDir, ports: loaded.ports, readyTimeoutMs: 120_000 });
    for (const user of ["root", "poller"]) {
      await etcdctl(member, "user", "add", `${user}:secret`);
      await etcdctl(member, "user", "grant-role", user, "root");
    }
    await etcdctl(member, "auth", "enable");
    const poller = connect(t, member.clientUrl, { login: { name: "poller", password: "secret" } });
    let isPolling = true;
    const polling = (async () => {
      while (isPolling) await put(poller, "/registry/leases/ns-0500/hot", "x");
    })();
    const { url } = await startConsole(t, ["--endpoints", member.endpoint, "--user", "root:secret"]);
    const page = await openPage(t, url);
    const timed = async (what: string, work: (page: Page) => Promise<unknown>) => {
      const began = performance.now();
      await work(page);
      t.diagnostic(`${what}: ${((performance.now() - began) / 1000).toFixed(1)} s`);
    };
    try {
      await shows(page.locator("main"), /1 of 1/);
      await timed("one click to the space hog and the hot client", async () => {
        await page.getByRole("link", { name: "Usage" }).click();
        if (kind === "etcd")
          await shows(page.getByRole("status"), RegExp(`Scanned [\\d,]+ of ${countText(keyCount + 2)} keys`));
        else
          await shows(card(page, "Busiest clients").locator("tbody tr").first(), /^poller at 127\.0\.0\.1/);
        await card(page, "Largest keys").waitFor({ timeout: 300_000 });
        assert.equal(await card(page, "Largest keys").getByRole("link").first().textContent(), hog);
      });
      await shows(card(page, "Treemap").locator(".legend"), RegExp(`^${countText(keyCount + 2)} keys`));
      await page.getByRole("status").waitFor({ state: "detached" });
      await screenshot(page, `${kind} million`);
      await timed("the tree, down to the five kinds", async () => {
        await page.getByRole("link", { name: "Keys", exact: true }).click();
        await treeItem(page, "secrets/").waitFor();
      });
      await timed("a prefix with a fifth of the keys", async () => {
        await treeItem(page, "pods/").click();
        await treeItem(page, `${namespaceOf((keyCount * 3) / 5)}/`).waitFor();
      });
      await timed("a search for the last key", async () => {
        await goTo(page, `#/keys?search=${lastName}`);
        await shows(page.locator(".results"), /Search further|object-0999/);
        for (let i = 0; i < 30 && (await page.getByText("Search further").isVisible()); i++) {
          await page.getByText("Search further").click();
          await shows(page.locator(".results"), /Search further|object-0999/);
        }
        await shows(page.locator(".results .key"), `/registry/secrets/${lastName}`);
      });
    } finally {
      isPolling = false;
      await polling;
    }
  });
}
