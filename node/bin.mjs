#!/usr/bin/env node
// The `etcdlike` launcher. It is plain JavaScript, so that any Node can parse it; the program itself needs a recent
// Node. A Node that is older than the pinned one re-executes it with that one.

import { spawn } from "node:child_process";
import { accessSync, existsSync, constants as fileModes, readFileSync, realpathSync } from "node:fs";
// Imported as a whole, because a named import that an older Node lacks would fail before the re-exec.
import module from "node:module";
import { constants } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const required = [24, 18, 1];

const supported = "Linux on x64 or arm64 with glibc 2.28 or newer (Debian 10, Ubuntu 20.04, RHEL 8)";

/** kubectl-bin.mjs imports this file with a query. */
const isPlugin = import.meta.url.endsWith("?kubectl");

/** Entry points relative to this file: the sources in a checkout, or the build output in an image or the package. */
const programs = isPlugin
  ? ["../operator/plugin/main.ts", "../dist/plugin/main.js"]
  : ["main.ts", "main.js", "../dist/node/main.js"];

function isAtLeast(version, least) {
  const parts = version.split(".").map(Number);
  for (let i = 0; i < least.length; i++) {
    if (parts[i] !== least[i]) return parts[i] > least[i];
  }
  return true;
}

/** Returns the binary and the version of the pinned Node: a dependency of a checkout, or a part of the npm package. */
function findPinnedNode(root) {
  for (const dir of ["node_modules", "dist"]) {
    const packageDir = join(root, dir, `node-linux-${process.arch}`);
    try {
      const { version } = JSON.parse(readFileSync(join(packageDir, "package.json"), "utf8"));
      const path = join(packageDir, "bin", "node");
      accessSync(path, fileModes.X_OK);
      return { path, version: version.split(".").map(Number) };
    } catch {
      // The next directory may have it.
    }
  }
  return undefined;
}

function exitWith(message) {
  console.error(message);
  process.exit(1);
}

const self = realpathSync(fileURLToPath(import.meta.url));
const invokedName = basename(process.argv[1] ?? "");

// The program also ignores these signals, but takes a while to load. On SIGUSR1 Node would open its inspector.
for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => {});

const pinned =
  process.env.ETCDLIKE_NODE_FOUND === undefined ? findPinnedNode(dirname(dirname(self))) : undefined;

if (isAtLeast(process.versions.node, required)) {
  // The pinned Node has the security fixes that this one may lack. An exec would close a parent's IPC channel.
  if (pinned && !isAtLeast(process.versions.node, pinned.version) && !process.channel && runsPinnedNode())
    restartNode([], pinned.path, { ...process.env, ETCDLIKE_NODE_FOUND: "1" });
  const program = programs.map((path) => join(dirname(self), path)).find(existsSync);
  if (program === undefined) {
    exitWith(
      `etcdlike was installed in ${dirname(dirname(self))} without its compiled code: npm builds it when it installs from ` +
        `a git URL, unless scripts are switched off (--ignore-scripts). Allow them, or install a packed file (npm pack).`,
    );
  }
  disableHugePages();
  if (program.endsWith(".ts")) confineTypeStripping();
  if (process.env.ETCDLIKE_NODE_FOUND !== undefined && process.channel !== undefined) {
    process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
    process.channel.unref();
  }
  if (process.env.npm_command === "exec") exitWithParent();
  // Compiling takes a quarter of the startup time. If the directory is not writable, the cache is simply not used.
  // Worker threads find the cache through the variable; without it, each would strip and compile its modules again.
  process.env.NODE_COMPILE_CACHE ??= join(dirname(dirname(self)), "node_modules", ".cache", "etcdlike");
  module.enableCompileCache(process.env.NODE_COMPILE_CACHE);
  try {
    const { main } = await import(pathToFileURL(program).href);
    await main(process.argv.slice(2), process.env, invokedName);
  } catch (error) {
    explainLoadFailure(error);
  }
} else if (pinned !== undefined && runsPinnedNode()) {
  reExec(pinned.path);
} else {
  const advice =
    process.platform === "win32"
      ? "Members do not run on Windows: use WSL (wsl --install)."
      : runsPinnedNode()
        ? "Install Node 26, or let etcdlike bring it: run npm ci or npm pack on this kind of machine, without --omit=optional."
        : `Install Node 26. etcdlike brings its own only on ${supported}.`;
  exitWith(
    `etcdlike needs Node ${required.join(".")} or newer; this is ${process.versions.node} on ${platformName()}. ${advice}`,
  );
}

/** Undefined if the C library is not glibc. */
function glibcVersion() {
  process.report.excludeNetwork = true;
  return process.report.getReport().header.glibcVersionRuntime;
}

function platformName() {
  const name = `${process.platform}/${process.arch}`;
  if (process.platform !== "linux") return name;
  const glibc = glibcVersion();
  return glibc === undefined ? `${name} without glibc` : `${name} with glibc ${glibc}`;
}

/** npm installs the platform package on any Linux, but its binary needs glibc 2.28. */
function runsPinnedNode() {
  const isPackaged = process.platform === "linux" && ["x64", "arm64"].includes(process.arch);
  return isPackaged && isAtLeast(glibcVersion() ?? "0", [2, 28]);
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
  const hugeKib = existsSync(usage) ? /^AnonHugePages: +(\d+)/m.exec(readFileSync(usage, "latin1"))?.[1] : 0;
  if (Number(hugeKib) >= 32 * 1024) restartNode([]);
}

function restartNode(options, node = process.execPath, environment = process.env) {
  process.execve(node, [node, ...options, ...process.execArgv, ...process.argv.slice(1)], environment);
}

/** Replaces this process with the other Node, so that the member keeps this PID. Falls back to a child process. */
function reExec(node) {
  const environment = { ...process.env, ETCDLIKE_NODE_FOUND: "1" };
  // A link with this name selects another program.
  const launcher = invokedName === "etcdutl" ? process.argv[1] : self;
  const argv = [isPlugin ? join(dirname(self), "kubectl-bin.mjs") : launcher, ...process.argv.slice(2)];
  const execve = process.execve ?? executeByLibrary;
  execve.call(process, node, [node, ...argv], environment);
  // The IPC channel closes if this process is killed, so that the member does not become an orphan.
  const member = spawn(node, argv, { stdio: ["inherit", "inherit", "inherit", "ipc"], env: environment });
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) {
    process.on(signal, () => member.kill(signal));
  }
  member.on("error", (error) => exitWith(`etcdlike cannot run ${node}: ${error.message}`));
  member.on("exit", (code, signal) => process.exit(code ?? 128 + (constants.signals[signal] ?? 0)));
}

/** Returns the C library, or undefined if the optional FFI package is missing or cannot be loaded. */
function systemLibrary() {
  try {
    return module.createRequire(self)(`@koromix/koffi-linux-${process.arch}`).load(null);
  } catch {
    return undefined;
  }
}

function prctl(option, value) {
  return systemLibrary()?.func("int prctl(int, long, long, long, long)")(option, value, 0, 0, 0);
}

/** npx starts the command through a shell, which exits on a signal without forwarding it, and would orphan the member. */
function exitWithParent() {
  const setParentDeathSignal = 1;
  prctl(setParentDeathSignal, constants.signals.SIGTERM);
}

/** A substitute for process.execve in an older Node. Returns only if the C library cannot be called. */
function executeByLibrary(file, argv, environment) {
  const library = systemLibrary();
  if (library === undefined) return;
  // Node sets close-on-exec on its standard streams, so the flag is cleared.
  const setDescriptorFlags = 2;
  const control = library.func("int fcntl(int, int, int)");
  for (const descriptor of [0, 1, 2]) control(descriptor, setDescriptorFlags, 0);
  const execute = library.func("int execve(const char *, const char **, const char **)");
  const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`);
  execute(file, [...argv, null], [...variables, null]);
}
