// Tests, in Chromium, that the console handles events that arrive before a page is first painted.

import { type TestContext, test } from "node:test";
import { startMember } from "../../tools/member.ts";
import { openPage, shows, startConsole } from "./support.ts";

/** Opens the overview. `setup` runs before the console's code, and `action` as soon as the page is in the DOM. */
async function openWith(t: TestContext, action: string, setup = "") {
  const member = await startMember(t, { kind: "etcdlike" });
  const { url } = await startConsole(t, ["--endpoints", member.endpoint]);
  const page = await openPage(t, url);
  await shows(page.locator("h1"), "Overview");
  await page.addInitScript(`${setup};
    new MutationObserver((_, observer) => {
      if (document.querySelector("nav") === null) return;
      observer.disconnect();
      ${action};
    }).observe(document, { childList: true, subtree: true });`);
  await page.reload();
  return page;
}

test("a keyboard shortcut works as soon as the page is shown", async (t) => {
  const page = await openWith(
    t,
    `document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "2", bubbles: true }))`,
  );
  await shows(page.locator("h1"), "Keys");
});

test("a tab that becomes visible while it loads refreshes its page", async (t) => {
  const page = await openWith(
    t,
    `delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`,
    `Object.defineProperty(document, "hidden", { value: true, configurable: true })`,
  );
  // A hidden tab sends only the first of these requests.
  for (let i = 0; i < 3; i++) await page.waitForRequest("**/api/overview");
});
