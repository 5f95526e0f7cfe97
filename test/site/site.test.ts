// Builds the manual's site (.ci/site), and reads it in Chromium. It installs the generator's packages first.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { type Browser, chromium, type Page } from "playwright-core";
import { checkout } from "../release/version.ts";
import { debianTool } from "../tools/debian.ts";
import { buildSite, openSite, type Site, serveManual } from "./support.ts";

let site: Site;
let browser: Browser;

before(async () => {
  site = await serveManual();
  browser = await chromium.launch({ executablePath: await debianTool("chromium") });
});

after(async () => {
  site?.server.kill();
  await browser?.close();
});

const phone = { width: 360, height: 740 };
const read = (path: string): string => readFileSync(join(checkout, path), "utf8");
const markdownFiles = globSync(["*.md", "docs/**/*.md", "charts/*/runbooks/*.md"], { cwd: checkout });

/** Returns the URL of a Markdown file's page, relative to the site's root. */
const routeOf = (file: string): string =>
  file
    .replace(/README\.md$/, "")
    .replace(/\.md$/, "/")
    .toLowerCase();

/** Returns the URLs of all pages that were built, relative to the site's root. */
function builtRoutes(): readonly string[] {
  const files = globSync("**/index.html", { cwd: join(checkout, ".tmp", "site") });
  assert.ok(files.length > markdownFiles.length);
  return files.map((file) => file.replace(/index\.html$/, ""));
}

/** Returns an attribute of each element that matches a selector. */
const attributesOf = (page: Page, selector: string, name: "href" | "id"): Promise<string[]> =>
  page
    .locator(selector)
    .evaluateAll((elements, name) => elements.map((element) => element.getAttribute(name)), name);

test("the generator's types are right", () => {
  const tsc = join(checkout, "node_modules/.bin/tsc");
  const { status, stdout } = spawnSync(tsc, ["--project", ".ci/site"], { cwd: checkout, encoding: "utf8" });
  assert.equal(status, 0, stdout);
});

test("the sidebar has the index's sections, and every page and runbook", async (t) => {
  const page = await openSite(t, { browser, site });
  const sections = [...read("docs/README.md").matchAll(/^## (.+)$/gm)].map(([, title]) => title);
  const shown = await page.locator(".top-level > li > details > summary").allInnerTexts();
  assert.deepEqual(shown, sections);
  const linked = (await attributesOf(page, ".top-level a", "href")).map(
    (href) => new URL(href, site.url).href,
  );
  assert.deepEqual(
    markdownFiles.filter((file) => !linked.includes(site.url + routeOf(file))),
    [],
  );
});

for (const [query, file] of [
  ["freepages", "docs/operations/etcd-does-not-start.md"],
  ["NOSPACE", "docs/operations/quotas.md"],
  ["Bitnami", "docs/hosts/bitnami-image.md"],
  ["point in time", "docs/operations/point-in-time-recovery.md"],
] as const) {
  test(`the first result of a search for "${query}" is ${file}`, async (t) => {
    const page = await openSite(t, { browser, site });
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByRole("dialog").getByRole("textbox").fill(query);
    // Results load independently, so the first link to appear need not be that of the first result.
    await page.locator(".pagefind-ui__result").first().getByRole("link").first().click();
    await page.waitForURL((url) => url.href !== site.url);
    assert.equal(page.url(), site.url + routeOf(file));
  });
}

test("every diagram is drawn, with dark text in the light theme and light text in the dark one", async (t) => {
  const files = markdownFiles.filter((file) => read(file).includes("```mermaid"));
  assert.ok(files.includes("ARCHITECTURE.md"));
  for (const [colorScheme, fill] of [
    ["light", /^rgb\(\d\d, \d\d, \d\d\)$/],
    ["dark", /^rgb\(2\d\d, 2\d\d, 2\d\d\)$/],
  ] as const) {
    const page = await openSite(t, { browser, site, colorScheme });
    for (const file of files) {
      await page.goto(`./${routeOf(file)}`);
      const diagrams = await page.locator(".diagram > svg").all();
      assert.equal(diagrams.length, read(file).split("```mermaid").length - 1, file);
      for (const diagram of diagrams) {
        const label = diagram.locator(".node text").first();
        assert.ok(await label.isVisible(), file);
        assert.match(
          await label.evaluate((text) => text.ownerDocument.defaultView.getComputedStyle(text).fill),
          fill,
        );
      }
    }
  }
});

test("a link to an example leads to the manifest", async (t) => {
  const page = await openSite(t, { browser, site });
  await page.goto("docs/examples/");
  await page.locator('main a[href*="production-yaml"]').first().click();
  await page.getByRole("heading", { name: "production.yaml" }).waitFor();
  const lines = await page.locator(".ec-line").allTextContents();
  assert.deepEqual(
    lines.map((line) => line.trimEnd()),
    read("docs/examples/production.yaml").trimEnd().split("\n"),
  );
});

test("hyphens, quotes and colons outside of code are shown as they are written", (t) => {
  const { outDir, status, stderr } = buildSite(t, {
    "README.md": "# Home\nSet --url to 'host:port', and see the [index](docs/README.md).\n",
    "docs/README.md": "# Index\n",
  });
  assert.equal(status, 0, stderr);
  assert.match(readFileSync(join(outDir, "index.html"), "utf8"), /Set --url to 'host:port',/);
});

test("on a phone, every page loads and fits the screen, and its links lead to a page and a section", async (t) => {
  const page = await openSite(t, { browser, site, viewport: phone });
  const tooWide: string[] = [];
  const targets = new Set<string>();
  const links = new Set<string>();
  for (const route of builtRoutes()) {
    await page.goto(`./${route}`);
    const width = await page.locator("html").evaluate((html) => html.scrollWidth);
    if (width > phone.width) tooWide.push(`${route}: ${width} px`);
    targets.add(page.url());
    for (const id of await attributesOf(page, "[id]", "id")) targets.add(new URL(`#${id}`, page.url()).href);
    for (const href of await attributesOf(page, "main a[href]", "href"))
      if (!URL.canParse(href)) links.add(new URL(href, page.url()).href);
  }
  assert.deepEqual(tooWide, []);
  assert.ok(links.size > 500);
  assert.deepEqual(
    [...links].filter((link) => !targets.has(link)),
    [],
  );
});

test("the build fails with the file and line of each broken link, anchor and image", (t) => {
  const { status, stderr } = buildSite(t, {
    "README.md":
      "# Home\n[good](docs/README.md#a-section)\n[page](docs/gone.md)\n[anchor](docs/README.md#gone)\n",
    "docs/README.md":
      "# Index\n## A section\n![image](gone.png)\n[own](#gone)\n[far](../../x.md)\n`[code](gone.md)`\n",
  });
  assert.equal(status, 1);
  assert.deepEqual(stderr.trimEnd().split("\n"), [
    "README.md:3: docs/gone.md: docs/gone.md does not exist",
    "README.md:4: docs/README.md#gone: docs/README.md has no such section",
    "docs/README.md:3: gone.png: docs/gone.png does not exist",
    "docs/README.md:4: #gone: docs/README.md has no such section",
    "docs/README.md:5: ../../x.md: the target is outside the repository",
  ]);
});

test("the build fails on a diagram with a syntax error", (t) => {
  const { status, stderr } = buildSite(t, {
    "README.md": "# Home\n[index](docs/README.md)\n",
    "docs/README.md": "# Index\n```mermaid\nflowchart TB\n  a --> [\n```\n",
  });
  assert.equal(status, 1);
  assert.match(stderr, /docs\/README\.md has an invalid diagram/);
});
