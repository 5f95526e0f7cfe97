// Runs the site's generator, and opens the site in Chromium. A script error, a missing file or a request to another
// origin fails the test.

import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { freePort, scratchDir } from "../../node/lib/testing/scratch.ts";
import { checkout } from "../release/version.ts";

export interface Site {
  /** Ends with a slash. */
  readonly url: string;
  readonly server: ChildProcess;
}

/** Installs the generator and serves the manual as a contributor does, but below a path, as GitHub Pages does. */
export async function serveManual(): Promise<Site> {
  const args = ["--url", "https://example.com/etcdlike", "--port", String(await freePort())];
  const server = spawn("npm", ["run", "site", "--", ...args], {
    cwd: checkout,
    stdio: ["ignore", "pipe", "inherit"],
  });
  for await (const line of createInterface(server.stdout)) {
    const [, url] = /^Serving (\S+)/.exec(line) ?? [];
    if (url !== undefined) return { url, server };
  }
  return assert.fail("the generator exited before it served the site");
}

/** Builds the site of a repository that has only these files. */
export function buildSite(t: TestContext, files: Readonly<Record<string, string>>) {
  const root = scratchDir(t);
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const args = [join(checkout, ".ci/site/main.ts"), "--build", "--root", root];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  return { status, stderr, outDir: join(root, ".tmp", "site") };
}

/** Opens the site's first page. Relative URLs in `goto` start at the site's root. */
export async function openSite(
  t: TestContext,
  { browser, site, ...options }: { browser: Browser; site: Site } & BrowserContextOptions,
): Promise<Page> {
  const page = await browser.newPage({
    baseURL: site.url,
    viewport: { width: 1440, height: 900 },
    ...options,
  });
  const faults: string[] = [];
  page.on("pageerror", ({ message }) => faults.push(message));
  page.on("response", (response) => {
    if (response.status() >= 400) faults.push(`${response.status()} for ${response.url()}`);
  });
  await page.context().route(
    (url) => !url.href.startsWith(site.url),
    (route) => {
      faults.push(`request for ${route.request().url()}`);
      return route.abort();
    },
  );
  t.after(async () => {
    await page.close();
    assert.deepEqual(faults, []);
  });
  await page.goto("./");
  return page;
}
