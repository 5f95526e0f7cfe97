// Builds the distributable programs: dist/node (a member), dist/operator and dist/plugin, each bundled with its packages.
// dist/executable has the scripts with which the single executable loads dist/node.
// The package and the images contain this output; a checkout runs from source and needs no build.
//
//   node node/build.mjs             builds; with --into=DIR it writes DIR/dist
//   node node/build.mjs --prepare   builds only when npm prepares a package, as for `npm pack` and for a git URL
//   node node/build.mjs --pack      builds only when another package manager does that

// `npm ci` runs this file with any Node, and an older one does not export globSync.
import fs, { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const dist = join(process.argv.find((word) => word.startsWith("--into="))?.slice(7) ?? root, "dist");

/** Packages with native binaries, which they load from their own directory. */
const external = [/^@koromix\//, /^@node-rs\//];
/** In CommonJS, `run` loads these as ES modules, from the files beside it. */
const loadedByRun = /\/(main\.ts|required-node\.mjs)$/;
/** Bundles lmdb's JavaScript without the two packages that have install scripts. */
const lmdbPlugin = {
  name: "lmdb",
  resolveId(id) {
    if (id === "node-gyp-build-optional-packages") return "\0lmdb-loader";
    // This entry point has no native part. The store does not use MessagePack.
    return id === "msgpackr" ? join(root, "node_modules", "msgpackr", "index.js") : null;
  },
  load(id) {
    const loader = JSON.stringify(fileURLToPath(new URL("./storage/lmdb/load-addon.ts", import.meta.url)));
    return id === "\0lmdb-loader" ? `export { loadLmdbAddon as default } from ${loader};` : null;
  },
  // A direct eval would keep V8 from treating any variable of the chunk as constant. The package's code for Bun has none.
  transform(code, id) {
    if (!id.endsWith("/ordered-binary/index.js")) return null;
    const withoutEval = code
      .replace("process.isBun ?", "true ?")
      .replace("eval(makeStringBuilder())", "null");
    return { code: withoutEval, map: null };
  },
};
/** The single executable has bcrypt's JavaScript, and provides the binary under this name (executable/loader.ts). */
const bcryptPlugin = {
  name: "bcrypt",
  resolveId(id, importer) {
    const isBinary = id === "./binding" && importer.includes("/@node-rs/bcrypt/");
    return isBinary ? { id: "@node-rs/bcrypt-binary", external: true } : null;
  },
};
/** The entry modules of worker threads and child processes. They are started by name, which a bundler does not follow. */
const startedByName = "node/**/*-{worker,process}.ts";

// npm also runs "prepare" after every `npm ci`. It sets npm_package_resolved when it builds a package.
// npx in a checkout sets it to "null", because it only links the checkout, which runs from source.
const { npm_command: npmCommand, npm_package_resolved: resolved } = process.env;
const isLinkedByNpx = npmCommand === "exec" && resolved === "null";
const [isPrepare, isPack] = ["--prepare", "--pack"].map((flag) => process.argv.includes(flag));
// pnpm and Yarn make a package with "prepack". npm runs that too, but not for a git URL.
if (isPrepare ? resolved !== undefined && !isLinkedByNpx : !(isPack && resolved !== undefined)) {
  await build();
} else if (process.platform === "win32") {
  console.error("etcdlike does not run on Windows. Install WSL (wsl --install), and clone it there.");
}

async function build() {
  // Imported lazily, since `npm ci` also runs this file, and needs no build.
  await import("./required-node.mjs");
  const { rolldown } = await import("rolldown");
  const { isolatedDeclarationSync } = await import("rolldown/experimental");
  const { bundlePage } = await import("./tools/console/bundle-page.ts");
  rmSync(dist, { recursive: true, force: true });

  /** Bundles the entry points and returns the chunks. Separately bundled entries share no chunks. */
  async function bundle(input, dir, format = "es") {
    const isCommonJs = format === "cjs";
    const kept = input === "node/index.ts" ? [loadedByRun] : external;
    const bundled = await rolldown({
      cwd: root,
      input,
      external: kept,
      platform: "node",
      plugins: [lmdbPlugin, bcryptPlugin],
    });
    const { output } = await bundled.generate({
      format,
      paths: (id) => (loadedByRun.test(id) ? `./${basename(id).replace(/\.ts$/, ".js")}` : id),
      entryFileNames: isCommonJs ? "[name].cjs" : "[name].js",
      chunkFileNames: "[name]-[hash].js",
      comments: { legal: true, annotation: false, jsdoc: false },
      sourcemap: "hidden",
    });
    await bundled.close();
    const chunks = output.filter(({ type }) => type === "chunk");
    mkdirSync(join(dist, dir), { recursive: true });
    for (const { fileName, code } of chunks) writeFileSync(join(dist, dir, fileName), asciiOf(code));
    return chunks;
  }

  const member = await bundle(["node/main.ts", "node/index.ts"], "node");
  await bundle("node/index.ts", "node", "cjs");
  const workerEntries = fs.globSync(startedByName, { cwd: root, exclude: ["**/testing"] });
  for (const file of workerEntries.sort()) member.push(...(await bundle(file, "node")));
  for (const file of ["main", "thread"]) await bundle(`node/executable/${file}.ts`, "executable", "cjs");
  await bundle({ bcrypt: fileURLToPath(import.meta.resolve("@node-rs/bcrypt")) }, "executable", "cjs");
  const operator = await bundle("operator/main.ts", "operator");
  const plugin = await bundle("operator/plugin/main.ts", "plugin");

  const node = join(dist, "node");
  for (const file of ["bin.mjs", "required-node.mjs"])
    copyFileSync(join(root, "node", file), join(node, file));
  const page = await bundlePage();
  writeFileSync(join(node, "console-page.json"), JSON.stringify([...page.files]));
  const callers = Object.fromEntries(member.map((chunk) => [chunk.fileName, callersIn(chunk)]));
  writeFileSync(join(node, "callers.json"), JSON.stringify(callers));
  // The reference declares AsyncDisposable for programs whose target does not have it.
  const declarations = ["node/local/types.ts", "node/index.ts"].map((file) =>
    isolatedDeclarationSync(file, readFileSync(join(root, file), "utf8")).code.replace(
      /^.* from ".*\n/gm,
      "",
    ),
  );
  for (const name of ["index.d.ts", "index.d.cts"])
    writeFileSync(
      join(node, name),
      ['/// <reference lib="esnext.disposable" />', ...declarations].join("\n"),
    );
  for (const [dir, chunks] of Object.entries({ node: [...member, page], operator, plugin })) {
    const packages = packagesOf(chunks);
    writeFileSync(join(dist, dir, "LICENSES"), licensesOf(packages));
    writeFileSync(join(dist, dir, "bundled.cdx.json"), sbomOf(packages));
  }
}

/** Escapes non-ASCII characters: a single one beyond Latin-1 makes V8 store the whole file with 2 bytes per character. */
function asciiOf(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Maps each bundled line that may log to its source location, for the `caller` field: {"line": "file:line"}. */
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
  const dirs = new Set(chunks.flatMap(({ moduleIds }) => moduleIds.map(packageDir)).filter(Boolean));
  return [...dirs].sort().map((dir) => {
    const { name, version, license } = JSON.parse(readFileSync(join(dir, "package.json"), "utf8"));
    return { dir, name, version, license };
  });
}

/** Returns the licence texts that the packages require us to distribute. */
function licensesOf(packages) {
  return packages
    .map(({ dir, name, version, license }) => {
      const texts = fs.globSync("{LICEN[SC]E,licen[sc]e,COPYING,NOTICE}*", { cwd: dir }).sort();
      const text = texts.map((file) => readFileSync(join(dir, file), "utf8").trim()).join("\n\n");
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

/** Returns the directory of the package that a module belongs to; undefined for our own modules. */
function packageDir(module) {
  return /^\0?(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(module)?.[1];
}
