// The settings of Astro and of its documentation theme, Starlight.

import { join } from "node:path";
import { satteri } from "@astrojs/markdown-satteri";
import starlight from "@astrojs/starlight";
import type { AstroInlineConfig } from "astro";
import type { Manual } from "./manual.ts";
import { sidebarOf } from "./navigation.ts";
import { diagrams, siteLinks } from "./plugins.ts";
import { tableLayout, unbrokenCode } from "./wrapping.ts";

export interface Options {
  /** The repository's root. */
  readonly root: string;
  readonly outDir: string;
  /** The address at which the site will be published. Without it, the site is at the root of its host. */
  readonly url: URL | undefined;
  readonly port: number;
}

export function configOf(manual: Manual, { root, outDir, url, port }: Options): AstroInlineConfig {
  const base = (url?.pathname ?? "/").replace(/\/?$/, "/");
  return {
    configFile: false,
    root: import.meta.dirname,
    outDir,
    base,
    ...(url === undefined ? {} : { site: url.origin }),
    server: { host: "127.0.0.1", port },
    logLevel: "warn",
    markdown: {
      processor: satteri({
        // Smart punctuation would turn the two hyphens of a flag into a dash.
        features: { smartPunctuation: false },
        mdastPlugins: [siteLinks({ root, base }), diagrams],
        hastPlugins: [tableLayout, unbrokenCode],
      }),
    },
    vite: { define: { MANUAL_ROOT: JSON.stringify(root) } },
    integrations: [
      starlight({
        title: "etcdlike",
        description: "A distributed key-value store that replaces etcd, with a Kubernetes operator.",
        logo: { src: join(import.meta.dirname, "../../node/tools/console/web/icon.svg") },
        sidebar: sidebarOf(manual),
        // Starlight adds links to the headings only in the directories that it is told about.
        markdown: { processedDirs: [root] },
        customCss: ["./src/site.css"],
        expressiveCode: {
          shiki: { langAlias: { promql: "text" } },
          defaultProps: { frame: "code", overridesByLang: { promql: { wrap: true } } },
          // Otherwise a comment that names a file would be taken out of its block.
          frames: { extractFileNameFromCode: false },
        },
      }),
    ],
  };
}
