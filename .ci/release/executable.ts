// Builds the single executable: the pinned Node of a platform, with the bundle and the native addons as assets.
// node/executable has the code that loads them. Stripping the result makes it crash.
import { chmodSync, copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { downloadLocked, nodeArchOf } from "./locked-package.ts";
import { capture, checkout } from "./run.ts";

/** Node looks for this marker in its own file, which postject changes. */
const fuse = "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2";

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
  const config = {
    main: join(dist, "executable", "main.cjs"),
    output: join(scratch, `${arch}.blob`),
    disableExperimentalSEAWarning: true,
    // A code cache belongs to one architecture and one set of V8 flags, so there is none.
    // node/executable/restart.ts cancels --jitless.
    execArgv: ["--disable-sigusr1", "--jitless"],
    execArgvExtension: "env",
    assets: {
      ...Object.fromEntries(modules.map((name) => [name, join(dist, "node", name)])),
      "thread.cjs": join(dist, "executable", "thread.cjs"),
      "koffi.node": download(`@koromix/koffi-linux-${arch}`, `linux_${arch}/koffi.node`),
      "lmdb.node": download(`@lmdb/lmdb-linux-${arch}`, "node.napi.glibc.node"),
      "bcrypt.node": download(`@node-rs/bcrypt-linux-${arch}-gnu`, `bcrypt.linux-${arch}-gnu.node`),
      "crc32.node": download(`@node-rs/crc32-linux-${arch}-gnu`, `crc32.linux-${arch}-gnu.node`),
    },
  };
  const configFile = join(scratch, `${arch}.json`);
  writeFileSync(configFile, JSON.stringify(config));
  // The blob's format is that of the Node that writes it, so it must be the pinned one too.
  const node = download(`node-linux-${process.arch}`, "bin/node");
  capture([node, "--experimental-sea-config", configFile]);
  copyFileSync(download(`node-linux-${arch}`, "bin/node"), file);
  chmodSync(file, 0o755);
  const postject = join(checkout, "node_modules", "postject", "dist", "cli.js");
  capture([node, postject, file, "NODE_SEA_BLOB", config.output, "--sentinel-fuse", fuse]);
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
