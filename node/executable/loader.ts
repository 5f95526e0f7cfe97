// Serves the bundle's modules from the executable's assets. They appear to lie in a directory that has the path of the
// executable, where no real file can be.

import { createRequire, isBuiltin, registerHooks } from "node:module";
import { basename, join } from "node:path";
import { getAsset } from "node:sea";
import { pathToFileURL } from "node:url";
import { type AddonName, loadAddon } from "./addons.ts";

/** The packages that the bundle leaves out. */
const addonPackages: readonly (readonly [RegExp, AddonName])[] = [
  [/^@koromix\/koffi-/, "koffi"],
  [/^@lmdb\//, "lmdb"],
  [/^@node-rs\/bcrypt$/, "bcrypt"],
  [/^@node-rs\/crc32-/, "crc32"],
];

const loadAddonCode = 'globalThis[Symbol.for("etcdlike.loadAddon")]';

/** The modules that are not assets. The bundle imports bcrypt, and requires the other addons. */
const glue: Readonly<Record<string, string>> = {
  "koffi.cjs": `module.exports = ${loadAddonCode}("koffi");`,
  "lmdb.cjs": `module.exports = ${loadAddonCode}("lmdb");`,
  "crc32.cjs": `module.exports = ${loadAddonCode}("crc32");`,
  "bcrypt.mjs": `export const { hash, verify } = ${loadAddonCode}("bcrypt");`,
  // In the main script itself, import() finds only Node's own modules.
  "import.mjs": "export const importModule = (url) => import(url);",
};

export function assetPath(name: string): string {
  return join(process.execPath, name);
}

const urlOf = (name: string): string => pathToFileURL(assetPath(name)).href;

/** Makes `import` and `require` in this thread find the assets, and nothing on disk. */
export function serveAssets(): void {
  Object.assign(globalThis, { [Symbol.for("etcdlike.loadAddon")]: loadAddon });
  const root = `${urlOf("")}/`;
  registerHooks({
    resolve(specifier, context, next) {
      if (isBuiltin(specifier)) return next(specifier, context);
      return { url: urlOf(assetNameOf(specifier, root)), shortCircuit: true };
    },
    load(url, context, next) {
      if (!url.startsWith(root)) return next(url, context);
      const name = basename(url);
      const source = glue[name] ?? getAsset(name, "utf8");
      return { format: name.endsWith(".cjs") ? "commonjs" : "module", source, shortCircuit: true };
    },
  });
}

/** Node would look for another package in the `node_modules` above the executable, which anybody may write in /tmp. */
function assetNameOf(specifier: string, root: string): string {
  if (specifier.startsWith("./") || specifier.startsWith(root)) return basename(specifier);
  const addon = addonPackages.find(([pattern]) => pattern.test(specifier))?.[1];
  if (addon !== undefined) return `${addon}.${addon === "bcrypt" ? "mjs" : "cjs"}`;
  throw Object.assign(new Error(`Cannot find module '${specifier}'`), { code: "MODULE_NOT_FOUND" });
}

/** Returns the exports of one of the bundle's modules. */
export function importAsset(name: string): Promise<unknown> {
  return createRequire(assetPath("main.js"))("./import.mjs").importModule(urlOf(name));
}
