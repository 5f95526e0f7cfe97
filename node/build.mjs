// Makes what runs without the sources: dist/node (a member), dist/operator and dist/plugin, each bundled with its packages.
// The package and the images hold this; a checkout runs its sources and needs none of it.
//
//   node node/build.mjs             builds; with --into=FOLDER it writes FOLDER/dist
//   node node/build.mjs --prepare   builds only where npm prepares a package, as it does for `npm pack` and for a git URL

// Where no pinned Node is installed, npm runs this file with the user's Node, which may not export globSync.
import fs, { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const dist = join(process.argv.find((word) => word.startsWith("--into="))?.slice(7) ?? root, "dist");

/** Packages with binaries, which they look for beside them. */
const external = [/^lmdb$/, /^@koromix\//, /^@node-rs\//];
/** These modules run in a thread or a process of their own. They are started by name, which a bundler does not follow. */
const startedByName = "node/**/*-{worker,process}.ts";

// npm runs "prepare" after every `npm ci` too. Only where it makes a package does it name what of.
const isWanted = !process.argv.includes("--prepare") || process.env.npm_package_resolved !== undefined;
if (isWanted) await build();

async function build() {
  if (fs.globSync === undefined) {
    console.error(`Building etcdlike needs Node 24; this is ${process.versions.node}.`);
    process.exit(1);
  }
  // Loaded here, since `npm ci` runs this file too, with any Node, and needs no build.
  const { rolldown } = await import("rolldown");
  const { isolatedDeclarationSync } = await import("rolldown/experimental");
  const { bundlePage } = await import("./tools/console/bundle-page.ts");
  rmSync(dist, { recursive: true, force: true });

  /** Returns the chunks that came of it. An entry by itself holds what it needs and nothing of its neighbours. */
  async function bundle(input, folder) {
    const bundled = await rolldown({ cwd: root, input, external, platform: "node" });
    const { output } = await bundled.generate({
      entryFileNames: "[name].js",
      chunkFileNames: "[name]-[hash].js",
      comments: { legal: true, annotation: false, jsdoc: false },
      sourcemap: "hidden",
    });
    await bundled.close();
    const chunks = output.filter(({ type }) => type === "chunk");
    mkdirSync(join(dist, folder), { recursive: true });
    for (const { fileName, code } of chunks) writeFileSync(join(dist, folder, fileName), asciiOf(code));
    return chunks;
  }

  const member = await bundle(["node/main.ts", "node/index.ts"], "node");
  const apart = fs.globSync(startedByName, { cwd: root, exclude: ["**/testing"] });
  for (const file of apart.sort()) member.push(...(await bundle(file, "node")));
  const operator = await bundle("operator/main.ts", "operator");
  const plugin = await bundle("operator/plugin/main.ts", "plugin");

  const node = join(dist, "node");
  copyFileSync(join(root, "node", "bin.mjs"), join(node, "bin.mjs"));
  const page = await bundlePage();
  writeFileSync(join(node, "console-page.json"), JSON.stringify([...page.files]));
  const callers = Object.fromEntries(member.map((chunk) => [chunk.fileName, callersIn(chunk)]));
  writeFileSync(join(node, "callers.json"), JSON.stringify(callers));
  const index = readFileSync(join(root, "node", "index.ts"), "utf8");
  writeFileSync(join(node, "index.d.ts"), isolatedDeclarationSync("index.ts", index).code);
  for (const [folder, chunks] of Object.entries({ node: [...member, page], operator, plugin })) {
    const packages = packagesOf(chunks);
    writeFileSync(join(dist, folder, "LICENSES"), licensesOf(packages));
    writeFileSync(join(dist, folder, "bundled.cdx.json"), sbomOf(packages));
  }
}

/** V8 takes two bytes for every character of a file with a single one beyond Latin-1. */
function asciiOf(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Where in the sources the lines stand that may write to the log, which names its callers: {"line": "file:line"}. */
function callersIn({ code, map }) {
  const callers = {};
  if (map === null) return callers;
  const sourceMap = new SourceMap(map);
  for (const [line, text] of code.split("\n").entries()) {
    const column = text.search(/\.(?:debug|info|warn|error)\(|\[level\]\(/);
    if (column < 0) continue;
    const { originalSource = "", originalLine } = sourceMap.findEntry(line, column + 1);
    const file = /\/node\/([^:]+\.ts)$/.exec(originalSource);
    if (file !== null && !originalSource.includes("node_modules"))
      callers[line + 1] = `${file[1]}:${originalLine + 1}`;
  }
  return callers;
}

/** The packages that are bundled into these chunks. */
function packagesOf(chunks) {
  const folders = new Set(chunks.flatMap(({ moduleIds }) => moduleIds.map(packageFolder)).filter(Boolean));
  return [...folders].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    return { folder, name, version, license };
  });
}

/** The texts that the packages' licences require us to pass on. */
function licensesOf(packages) {
  return packages
    .map(({ folder, name, version, license }) => {
      const texts = fs.globSync("{LICEN[SC]E,licen[sc]e,COPYING,NOTICE}*", { cwd: folder }).sort();
      const text = texts.map((file) => readFileSync(join(folder, file), "utf8").trim()).join("\n\n");
      return `${name} ${version} (${license})\n\n${text}\n`;
    })
    .join(`\n${"-".repeat(80)}\n`);
}

/** Lists the packages in CycloneDX, for scanners, which cannot find them in a bundle. */
function sbomOf(packages) {
  const components = packages.map(({ name, version, license }) => ({
    type: "library",
    name,
    version,
    purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
    ...(typeof license === "string" ? { licenses: [{ expression: license }] } : {}),
  }));
  return JSON.stringify({ bomFormat: "CycloneDX", specVersion: "1.5", version: 1, components });
}

/** The folder of the package that a module belongs to; undefined for our own. */
function packageFolder(module) {
  return /^\0?(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(module)?.[1];
}
