// Builds the manual as a site in .tmp/site, and serves it on loopback. `npm run site` installs this directory's packages first.
// The Markdown files are read where they are, and know nothing of the site. test/site tests it in a browser.
//
//   --build      only build the site
//   --url URL    the address at which it will be published, such as https://example.com/etcdlike
//   --port PORT  by default 4321
//   --root DIR   the repository whose manual is built, by default this one

import { cpSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { build, preview } from "astro";
import { configOf } from "./config.ts";
import { readManual } from "./manual.ts";

const checkout = join(import.meta.dirname, "..", "..");
const { values } = parseArgs({
  options: {
    build: { type: "boolean", default: false },
    url: { type: "string" },
    port: { type: "string", default: "4321" },
    root: { type: "string", default: checkout },
  },
});
const root = resolve(values.root);
const outDir = join(root, ".tmp", "site");
const url = values.url === undefined ? undefined : new URL(values.url);

const manual = readManual(root);
if (manual.problems.length > 0) {
  console.error(manual.problems.join("\n"));
  process.exit(1);
}

process.env["ASTRO_TELEMETRY_DISABLED"] = "1";
// Astro writes its intermediate files below the working directory, where they must find this directory's packages.
process.chdir(import.meta.dirname);
const config = configOf(manual, { root, outDir, url, port: Number(values.port) });
await build(config);
for (const image of manual.images) cpSync(join(root, image), join(outDir, image));
cpSync(join(checkout, "node/tools/console/web/icon.svg"), join(outDir, "favicon.svg"));
console.log(`Wrote ${manual.pages.size} pages to ${outDir}.`);

if (!values.build) {
  const { port } = await preview(config);
  console.log(`Serving http://127.0.0.1:${port}${config.base} until you press Ctrl-C.`);
}
