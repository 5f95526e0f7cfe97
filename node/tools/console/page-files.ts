// The files of the console's page. The npm package and the image have them built; a checkout bundles them at each start.

import { readFile } from "node:fs/promises";
import type { PageFile } from "./bundle-page.ts";

/** Returns the files by their URL paths. */
export async function pageFiles(): Promise<ReadonlyMap<string, PageFile>> {
  if (!import.meta.url.endsWith(".ts"))
    return new Map(JSON.parse(await readFile(new URL("console-page.json", import.meta.url), "utf8")));
  // By URL, so that the build does not take the bundler into the package.
  const bundler: typeof import("./bundle-page.ts") = await import(
    new URL("./bundle-page.ts", import.meta.url).href
  );
  return (await bundler.bundlePage()).files;
}
