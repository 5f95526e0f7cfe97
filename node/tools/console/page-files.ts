// The web UI's static files: prebuilt in the npm package and the container image, bundled at startup in a checkout.

import { readProgramFile } from "../../lib/program-files.ts";
import type { PageFile } from "./bundle-page.ts";

/** Returns the files by their URL paths. */
export async function pageFiles(): Promise<ReadonlyMap<string, PageFile>> {
  if (!import.meta.url.endsWith(".ts"))
    return new Map(JSON.parse(readProgramFile(new URL("console-page.json", import.meta.url))));
  // Imported by URL, so that the build does not include the bundler in the package.
  const bundler: typeof import("./bundle-page.ts") = await import(
    new URL("./bundle-page.ts", import.meta.url).href
  );
  return (await bundler.bundlePage()).files;
}
