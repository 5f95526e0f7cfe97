#!/usr/bin/env node
// The `etcdlike` launcher. It prepares the process, and loads the program from its sources or from the bundle.
// An older Node must get as far as the first import, so this file has no `?.`, `??` or top-level await.

import "./required-node.mjs";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import module from "node:module";
import { constants } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const supported = "Linux on x64 or arm64 with glibc 2.28 or newer (Debian 10, Ubuntu 20.04, RHEL 8)";

/** kubectl-bin.mjs imports this file with a query. */
const isPlugin = import.meta.url.endsWith("?kubectl");

/** Entry points relative to this file: the sources in a checkout, or the build output in an image or the package. */
const programs = isPlugin
  ? ["../operator/plugin/main.ts", "../dist/plugin/main.js"]
  : ["main.ts", "main.js", "../dist/node/main.js"];

const self = realpathSync(fileURLToPath(import.meta.url));
const root = dirname(dirname(self));

// The program also ignores these signals, but takes a while to load. On SIGUSR1 Node would open its inspector.
for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => {});

launch().catch(explainLoadFailure);

async function launch() {
  const program = programs.map((path) => join(dirname(self), path)).find(existsSync);
  if (program === undefined) {
    exitWith(
      `etcdlike was installed in ${root} without its compiled code: its package manager builds it when it installs from ` +
        "a git URL, unless scripts are switched off (--ignore-scripts). Allow them, or install a packed file (npm pack).",
    );
  }
  disableHugePages();
  if (program.endsWith(".ts")) confineTypeStripping();
  exitWithParent();
  // Compiling takes a quarter of the startup time. If the directory is not writable, the cache is simply not used.
  // Worker threads find the cache through the variable; without it, each would strip and compile its modules again.
  const { NODE_COMPILE_CACHE: cache = join(root, "node_modules", ".cache", "etcdlike") } = process.env;
  process.env.NODE_COMPILE_CACHE = cache;
  module.enableCompileCache(cache);
  const { main } = await import(pathToFileURL(program).href);
  const [, invokedPath = "", ...argv] = process.argv;
  await main(argv, process.env, basename(invokedPath));
}

function exitWith(message) {
  console.error(message);
  process.exit(1);
}

function platformName() {
  const name = `${process.platform}/${process.arch}`;
  if (process.platform !== "linux") return name;
  process.report.excludeNetwork = true;
  const glibc = process.report.getReport().header.glibcVersionRuntime;
  return glibc === undefined ? `${name} without glibc` : `${name} with glibc ${glibc}`;
}

/** Exits with a one-line explanation if the sources cannot be run, or LMDB's native binary is missing or cannot be loaded. */
function explainLoadFailure(error) {
  if (error.code === "ERR_WEBASSEMBLY_NOT_SUPPORTED") {
    exitWith(
      "A checkout of etcdlike does not run with --jitless. Under MemoryDenyWriteExecute, use the single executable.",
    );
  }
  const isMissing = /^No native build was found|^Cannot find (package 'lmdb'|module '@lmdb\/)/.test(
    error.message,
  );
  if (!isMissing && error.code !== "ERR_DLOPEN_FAILED") throw error;
  const cause = isMissing
    ? "the optional package with LMDB's binary is not installed"
    : error.message.split("\n")[0];
  exitWith(`etcdlike needs ${supported}, and cannot load its storage engine on ${platformName()}: ${cause}.`);
}

/**
 * Node strips types with WebAssembly, which reserves 4 to 8 GiB of address space in every thread. Under a limit
 * (ulimit -v) this restarts Node in the same process with options that prevent it. The package and the images have no types.
 */
function confineTypeStripping() {
  const options = ["--disable-wasm-trap-handler", "--wasm-max-mem-pages=1024"];
  const limits = "/proc/self/limits";
  if (process.execArgv.includes(options[0]) || !existsSync(limits)) return;
  if (!/^Max address space\s+\d/m.test(readFileSync(limits, "latin1"))) return;
  restartNode(options);
}

/**
 * One touched byte costs a whole transparent huge page: 2 MiB, or 32 MiB with 16 KiB pages. If Node's own startup has
 * already taken that much, it is restarted. The setting survives the exec.
 */
function disableHugePages() {
  const [setThpDisable, getThpDisable] = [41, 42];
  if (prctl(getThpDisable, 0) !== 0 || prctl(setThpDisable, 1) !== 0) return;
  const usage = "/proc/self/smaps_rollup";
  const huge = existsSync(usage) && /^AnonHugePages: +(\d+) kB/m.exec(readFileSync(usage, "latin1"));
  if (huge && Number(huge[1]) >= 32 * 1024) restartNode([]);
}

function restartNode(options) {
  const { execPath, execArgv, argv, env } = process;
  process.execve(execPath, [execPath, ...options, ...execArgv, ...argv.slice(1)], env);
}

/** Keeps the program from outliving a parent that cannot pass a signal on. */
function exitWithParent() {
  // The kubectl plugin sets this variable. The channel closes even if the plugin is killed.
  if (process.env.ETCDLIKE_EXITS_WITH_PARENT !== undefined && process.channel !== undefined) {
    process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
    process.channel.unref();
  }
  // npx starts the command through a shell, which exits on a signal without forwarding it.
  const setParentDeathSignal = 1;
  if (process.env.npm_command === "exec") prctl(setParentDeathSignal, constants.signals.SIGTERM);
}

/** Returns undefined if the optional FFI package is missing or cannot be loaded. */
function prctl(option, value) {
  try {
    const library = module.createRequire(self)(`@koromix/koffi-linux-${process.arch}`).load(null);
    return library.func("int prctl(int, long, long, long, long)")(option, value, 0, 0, 0);
  } catch {
    return undefined;
  }
}
