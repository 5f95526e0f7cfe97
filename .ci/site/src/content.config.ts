// Hands the manual's pages to Starlight. Astro finds this file by its name.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { docsSchema } from "@astrojs/starlight/schema";
import { defineCollection } from "astro/content/config";
import type { Loader } from "astro/loaders";
import { type Page, readManual } from "../manual.ts";

/** The repository's root. `config.ts` has Vite replace this name with the path. */
declare const MANUAL_ROOT: string;

/** Only the manual's own text is searched, because source files and the index would match nearly every query. */
function frontmatterOf({ kind, title, path, tree }: Page): Record<string, unknown> {
  const hasSections = tree.children.some(({ type }) => type === "heading");
  return {
    title,
    pagefind: kind === "markdown" && path !== "docs/README.md",
    ...(hasSections ? {} : { tableOfContents: false }),
  };
}

const loader: Loader = {
  name: "manual",
  async load({ store, parseData, renderMarkdown }) {
    store.clear();
    for (const [id, page] of readManual(MANUAL_ROOT).pages) {
      const data = await parseData({ id, data: frontmatterOf(page) });
      const rendered = await renderMarkdown(page.body, {
        fileURL: pathToFileURL(join(MANUAL_ROOT, page.path)),
      });
      store.set({ id, data, rendered, filePath: page.path });
    }
  },
};

export const collections = { docs: defineCollection({ loader, schema: docsSchema() }) };
