// Collects the site's pages by following the links from README.md, and reports the links that are broken.
// A linked source file gets a page that shows it, and a linked directory gets one that lists its files. So the site
// needs no repository URL, and its examples are always of the same commit as its text.

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import type { Root } from "mdast";
import { anchorsOf, linksOf, parse, textOf } from "./markdown.ts";
import { idOf, isImage, isMarkdown, type Target, targetOf } from "./paths.ts";

export interface Page {
  /** The file or directory, relative to the repository's root. */
  readonly path: string;
  readonly kind: "markdown" | "source" | "directory";
  readonly title: string;
  /** The Markdown without the title, which is blanked so that the other lines keep their numbers. */
  readonly body: string;
  readonly tree: Root;
}

export interface Manual {
  /** By their IDs. */
  readonly pages: ReadonlyMap<string, Page>;
  readonly images: ReadonlySet<string>;
  /** One line for each broken link, as `FILE:LINE: URL: reason`. */
  readonly problems: readonly string[];
}

export function readManual(root: string): Manual {
  const pages = new Map([[idOf("README.md"), readPage(root, "README.md")]]);
  const images = new Set<string>();
  const problems: string[] = [];

  /** Adds a link's target to the site, or returns the reason why the link is broken. */
  function follow({ path, anchor }: Target): string | undefined {
    if (path.split("/")[0] === "..") return "the target is outside the repository";
    if (!existsSync(join(root, path))) return `${path} does not exist`;
    if (isImage(path)) {
      images.add(path);
      return undefined;
    }
    const page = pages.get(idOf(path)) ?? readPage(root, path);
    if (page.path !== path && page.path !== posix.join(path, "README.md"))
      return `${path} would have the same URL as ${page.path}`;
    pages.set(idOf(path), page);
    return anchor === "" || anchorsOf(page.tree).has(anchor) ? undefined : `${path} has no such section`;
  }

  // The iteration also visits the pages that it adds.
  for (const page of pages.values()) {
    if (page.title === "") problems.push(`${page.path}:1: the page does not begin with a title`);
    for (const { url, line } of linksOf(page.tree)) {
      const target = targetOf({ from: page.path, url });
      const reason = target && follow(target);
      if (reason !== undefined) problems.push(`${page.path}:${line}: ${url}: ${reason}`);
    }
  }
  return { pages, images, problems };
}

function readPage(root: string, path: string): Page {
  if (statSync(join(root, path)).isDirectory()) {
    const readme = posix.join(path, "README.md");
    return existsSync(join(root, readme)) ? readPage(root, readme) : directoryPage(root, path);
  }
  const text = readFileSync(join(root, path), "utf8");
  return isMarkdown(path) ? markdownPage(path, text) : sourcePage(path, text);
}

function markdownPage(path: string, text: string): Page {
  const [titleLine = ""] = /^# .*/.exec(text) ?? [];
  const body = text.slice(titleLine.length);
  return { path, kind: "markdown", title: textOf(parse(titleLine)), body, tree: parse(body) };
}

function sourcePage(path: string, text: string): Page {
  // The fence is longer than any that the file may contain.
  const fence = "`".repeat(10);
  const body = `${fence}${posix.extname(path).slice(1) || "text"} title="${path}"\n${text.trimEnd()}\n${fence}`;
  return { path, kind: "source", title: posix.basename(path), body, tree: parse(body) };
}

function directoryPage(root: string, path: string): Page {
  const body = readdirSync(join(root, path), { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => `- [${name.replace(/\.md$/, "")}](/${path}/${encodeURIComponent(name)})`)
    .sort()
    .join("\n");
  return { path, kind: "directory", title: path, body, tree: parse(body) };
}
