// Builds the single executable: the pinned Node of a platform, with the bundle and the native addons as assets.
// node/executable has the code that loads them. Stripping the result makes it crash.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withoutLibatomic } from "./libatomic.ts";
import { downloadLocked, nodeArchOf } from "./locked-package.ts";
import { capture, checkout } from "./run.ts";

export interface ExecutableOptions {
  /** The `dist` directory of node/build.mjs. */
  readonly dist: string;
  readonly platform: string;
  readonly scratch: string;
}

export function buildExecutable({ dist, platform, scratch }: ExecutableOptions, file: string): void {
  const arch = nodeArchOf(platform);
  const download = (name: string, path: string) => join(downloadLocked(name, scratch), path);
  const modules = readdirSync(join(dist, "node")).filter((name) => /\.js(on)?$/.test(name));
  const node = join(scratch, `node-${arch}`);
  writeFileSync(node, withoutLibatomic(readFileSync(download(`node-linux-${arch}`, "bin/node")), arch), {
    mode: 0o755,
  });
  const config = {
    main: join(dist, "executable", "main.cjs"),
    executable: node,
    output: file,
    disableExperimentalSEAWarning: true,
    // A code cache belongs to one architecture and one set of V8 flags, so there is none.
    // node/executable/restart.ts cancels --jitless.
    execArgv: ["--disable-sigusr1", "--jitless"],
    execArgvExtension: "env",
    assets: {
      ...Object.fromEntries(modules.map((name) => [name, join(dist, "node", name)])),
      "thread.cjs": join(dist, "executable", "thread.cjs"),
      "bcrypt.cjs": join(dist, "executable", "bcrypt.cjs"),
      "koffi.node": download(`@koromix/koffi-linux-${arch}`, `linux_${arch}/koffi.node`),
      "lmdb.node": download(`@lmdb/lmdb-linux-${arch}`, "node.napi.glibc.node"),
      "bcrypt.node": download(`@node-rs/bcrypt-linux-${arch}-gnu`, `bcrypt.linux-${arch}-gnu.node`),
      "crc32.node": download(`@node-rs/crc32-linux-${arch}-gnu`, `crc32.linux-${arch}-gnu.node`),
    },
  };
  const configFile = join(scratch, `${arch}.json`);
  writeFileSync(configFile, JSON.stringify(config));
  // The format of the assets is that of the Node that writes them, so it must be the pinned one too.
  capture([download(`node-linux-${process.arch}`, "bin/node"), "--build-sea", configFile]);
}

/** Returns the license of etcdlike, and those of everything that the executable contains. */
export function licensesOfExecutable({ dist, platform, scratch }: ExecutableOptions): string {
  const bcrypt = join(checkout, "node_modules", "@node-rs", "bcrypt");
  const files = {
    etcdlike: join(checkout, "LICENSE"),
    Node: join(downloadLocked(`node-linux-${nodeArchOf(platform)}`, scratch), "LICENSE"),
    "@node-rs/bcrypt and @node-rs/crc32": join(bcrypt, "LICENSE"),
    "rust-bcrypt": join(bcrypt, "LICENSE.rust-bcrypt"),
    LMDB: join(checkout, "node_modules/lmdb/dependencies/lmdb/libraries/liblmdb/LICENSE"),
    "Bundled packages": join(dist, "node", "LICENSES"),
  };
  const texts = Object.entries(files).map(([name, path]) => `${name}\n\n${readFileSync(path, "utf8")}`);
  return [...texts, "koffi is under the MIT license, by Niels Martignène.\n"].join(`\n${"=".repeat(80)}\n`);
}
