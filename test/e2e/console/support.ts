// Starts the console as a user does, and opens it in Chromium. A script error, a CSP violation, an unexpected dialog or a request to
// another origin fails the test. With CONSOLE_SCREENSHOTS=DIR, the tests also save screenshots there.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import type { CallName, Line, RequestOf, ResultOf } from "../../../node/tools/console/calls.ts";
import { debianTool } from "../../tools/debian.ts";
import { type CommandOptions, type Running, startCommand } from "../support/command.ts";

const waitMs = 30_000;
let browser: Promise<Browser> | undefined;
const expectsDialog = new WeakSet<Page>();
after(async () => (await browser)?.close());

export interface Console {
  /** As printed, with the token. */
  readonly url: string;
  readonly running: Running;
}

export async function startConsole(
  t: TestContext,
  args: readonly string[],
  env: CommandOptions["env"] = {},
): Promise<Console> {
  const running = startCommand(["console", "--listen", "127.0.0.1:0", ...args], { env, timeoutMs: 900_000 });
  t.after(() => {
    running.child.kill("SIGTERM");
    return running.finished;
  });
  await running.printed("Ctrl-C");
  await running.printed("://127.0.0.1:");
  return { url: running.stdout.trim(), running };
}

export async function openPage(t: TestContext, url: string): Promise<Page> {
  browser ??= debianTool("chromium").then((executablePath) => chromium.launch({ executablePath }));
  const context = await (await browser).newContext({
    viewport: { width: 1360, height: 860 },
    ignoreHTTPSErrors: true,
    permissions: ["clipboard-read", "clipboard-write"],
  });
  const page = await context.newPage();
  page.setDefaultTimeout(waitMs);
  const faults: string[] = [];
  page.on("pageerror", ({ message }) => faults.push(message));
  page.on("dialog", (dialog) => expectsDialog.delete(page) || faults.push(`dialog: ${dialog.message()}`));
  page.on("console", (message) => {
    if (message.type() === "error" && !message.text().startsWith("Failed to load resource"))
      faults.push(message.text());
  });
  page.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) faults.push(`request for ${request.url()}`);
  });
  t.after(async () => {
    await screenshot(page, `end of ${t.name}`);
    await context.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(url);
  return page;
}

export async function screenshot(page: Page, name: string): Promise<void> {
  const dir = process.env["CONSOLE_SCREENSHOTS"];
  if (dir !== undefined)
    await page.screenshot({ path: join(dir, `${name.replace(/\W+/g, "-").slice(0, 80)}.png`) });
}

export async function goTo(page: Page, hash: string): Promise<void> {
  await page.goto(new URL(hash, page.url()).href);
}

/** Replies to the browser dialog that `action` opens, and returns its message. */
export async function handleDialog(
  page: Page,
  reply: "accept" | "dismiss",
  action: () => Promise<unknown>,
): Promise<string> {
  expectsDialog.add(page);
  const replied = page.waitForEvent("dialog").then((dialog) => dialog[reply]().then(() => dialog.message()));
  return (await Promise.all([replied, action()]))[0];
}

export const card = (page: Page, name: string | RegExp): Locator =>
  page.getByRole("region", { name, exact: true });
export const button = (within: Page | Locator, name: string): Locator =>
  within.getByRole("button", { name, exact: true });
export const treeItem = (page: Page, name: string): Locator =>
  page.getByRole("treeitem").filter({ has: page.getByText(name, { exact: true }) });

/** Waits until the element's text matches a pattern, or equals a text. */
export async function shows(element: Locator, expected: RegExp | string): Promise<void> {
  const read = async () =>
    (await (typeof expected === "string" ? element.allTextContents() : element.allInnerTexts())).join("\n");
  const fits = (text: string) => (typeof expected === "string" ? text === expected : expected.test(text));
  for (const end = Date.now() + waitMs; !fits(await read()); await sleep(50))
    if (Date.now() > end)
      assert.fail(`expected ${expected}, but ${element} shows: ${(await read()).slice(0, 2000)}`);
}

/** Sends an API request without a browser. Rejects with the message that the web UI would show. */
export async function api<Name extends CallName>(
  { url }: Console,
  name: Name,
  request: RequestOf<Name>,
): Promise<ResultOf<Name>> {
  const response = await fetch(new URL(`/api/${name}`, url), {
    method: "POST",
    headers: {
      "content-type": "application/json",
      authorization: `Bearer ${new URL(url).searchParams.get("token")}`,
    },
    body: JSON.stringify(request),
  });
  const line: Line<ResultOf<Name>> = JSON.parse((await response.text()).trim().split("\n").at(-1) ?? "");
  if ("result" in line) return line.result;
  throw new Error("error" in line ? line.error : "the response has no result");
}
