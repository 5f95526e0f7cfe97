// Serves the bundle's modules from the executable's assets. They appear to lie in a directory that has the path of the
// executable, where no real file can be.

import { createRequire, isBuiltin, registerHooks } from "node:module";
import { basename, join } from "node:path";
import { getAsset } from "node:sea";
import { pathToFileURL } from "node:url";
import { addonNames, loadAddon } from "./addons.ts";

/** The packages with a native binary, which the bundle leaves out, and the modules that stand in for them. */
const packages: readonly (readonly [RegExp, string])[] = [
  [/^@koromix\/koffi-/, "koffi-binary.cjs"],
  [/^@lmdb\//, "lmdb-binary.cjs"],
  [/^@node-rs\/crc32-/, "crc32-binary.cjs"],
  [/^@node-rs\/bcrypt-/, "bcrypt-binary.cjs"],
  // The package's own JavaScript, because its binary takes other arguments than its API.
  [/^@node-rs\/bcrypt$/, "bcrypt.cjs"],
];

/** The modules that are not assets. */
const glue: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    addonNames.map((name) => [
      `${name}-binary.cjs`,
      `module.exports = globalThis[Symbol.for("etcdlike.loadAddon")]("${name}");`,
    ]),
  ),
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
  const name = packages.find(([pattern]) => pattern.test(specifier))?.[1];
  if (name !== undefined) return name;
  throw Object.assign(new Error(`Cannot find module '${specifier}'`), { code: "MODULE_NOT_FOUND" });
}

/** Returns the exports of one of the bundle's modules. */
export function importAsset(name: string): Promise<unknown> {
  return createRequire(assetPath("main.js"))("./import.mjs").importModule(urlOf(name));
}
