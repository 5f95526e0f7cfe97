// Tests the timing of the console's keyboard shortcuts in Chromium.

import { test } from "node:test";
import { startMember } from "../../tools/member.ts";
import { openPage, shows, startConsole } from "./support.ts";

test("a keyboard shortcut works as soon as the page is shown", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const { url } = await startConsole(t, ["--endpoints", member.endpoint]);
  const page = await openPage(t, url);
  await shows(page.locator("h1"), "Overview");
  await page.addInitScript(`new MutationObserver((_, observer) => {
    if (document.querySelector("nav") === null) return;
    observer.disconnect();
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "2", bubbles: true }));
  }).observe(document, { childList: true, subtree: true });`);
  await page.reload();
  await shows(page.locator("h1"), "Keys");
});
