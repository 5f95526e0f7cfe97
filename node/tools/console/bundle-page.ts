// Bundles the console's web UI from web/. It runs at build time or, in a source checkout, when the console starts.

import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";

export interface PageFile {
  /** The file's HTTP Content-Type. */
  readonly type: string;
  readonly text: string;
}

/** Returns the files by their URL paths, and the modules in the script, for the list of licences. */
export async function bundlePage(): Promise<{
  files: ReadonlyMap<string, PageFile>;
  moduleIds: readonly string[];
}> {
  const web = join(import.meta.dirname, "web");
  const read = (path: string) => readFileSync(path, "utf8");
  const runbookFiles = globSync(join(import.meta.dirname, "../../../charts/etcdlike/runbooks/*.md")).sort();
  const runbooks = Object.fromEntries(runbookFiles.map((path) => [basename(path, ".md"), read(path)]));
  const bundle = await rolldown({
    input: join(web, "main.tsx"),
    platform: "browser",
    tsconfig: join(web, "tsconfig.json"),
    transform: { define: { RUNBOOKS: JSON.stringify(runbooks) } },
  });
  const [script] = (await bundle.generate({ minify: true })).output;
  await bundle.close();
  const styles = [
    fileURLToPath(import.meta.resolve("uplot/dist/uPlot.min.css")),
    ...globSync(join(web, "styles/*.css")).sort(),
  ];
  const files = new Map([
    ["/", { type: "text/html; charset=utf-8", text: read(join(web, "index.html")) }],
    ["/icon.svg", { type: "image/svg+xml", text: read(join(web, "icon.svg")) }],
    ["/page.css", { type: "text/css; charset=utf-8", text: styles.map(read).join("\n") }],
    ["/page.js", { type: "text/javascript; charset=utf-8", text: script.code }],
  ]);
  return { files, moduleIds: script.moduleIds };
}
