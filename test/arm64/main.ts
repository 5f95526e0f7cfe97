// Runs the bundle on Debian's arm64 kernels under QEMU. The host writes a data directory, guest.ts continues with it in
// the VM, and the host checks the snapshot and the data directory that come back.
//
//   node test/arm64/main.ts [4k] [16k]
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { copyFile, cp, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { rolldown } from "rolldown";
import { must } from "../../node/lib/assert.ts";
import { TestClient } from "../conformance/client.ts";
import { put } from "../e2e/support/kv.ts";
import { checkout } from "../release/version.ts";
import { bundledProgram } from "../tools/bundle.ts";
import { tool } from "../tools/etcdctl.ts";
import { start } from "../tools/member.ts";
import { type Input, paths, type StoreState } from "./layout.ts";
import { nodeFiles, npmFiles } from "./packages.ts";
import { stateOf } from "./store-state.ts";
import { runInVm } from "./vm.ts";

interface Kernel {
  readonly flavor: string;
  readonly pageKib: number;
}

const kernels: Readonly<Record<string, Kernel>> = {
  "4k": { flavor: "cloud-arm64", pageKib: 4 },
  "16k": { flavor: "arm64-16k", pageKib: 16 },
};

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(kernels);
let failedCount = 0;
for (const name of names) {
  const kernel = must(kernels[name], "the kernel is known", { name, known: Object.keys(kernels) });
  const scratch = await mkdtemp(join(tmpdir(), "arm64-test-"));
  try {
    await check(kernel, scratch);
    console.log(`ok   ${kernel.pageKib} KiB pages`);
  } catch (error) {
    failedCount++;
    console.log(`FAIL ${kernel.pageKib} KiB pages:`, error);
  } finally {
    await rm(scratch, { recursive: true });
  }
}
console.log(`${names.length - failedCount} passed, ${failedCount} failed`);
process.exitCode = failedCount === 0 ? 0 : 1;

async function check({ flavor, pageKib }: Kernel, scratch: string): Promise<void> {
  const root = join(scratch, "root");
  await install(root);
  const input: Input = { pageKib, state: await withMember(join(root, paths.dataDir), fill) };
  await writeFile(join(root, paths.input), JSON.stringify(input));

  const command = `${paths.testNode} ${paths.testProgram}`;
  await runInVm({ flavor, root, command, outputDir: paths.shared, scratch });

  const state = JSON.parse(await readFile(join(scratch, paths.output), "utf8")) as StoreState;
  const restored = join(scratch, "restored");
  await tool("etcdutl", "snapshot", "restore", join(scratch, paths.snapshot), `--data-dir=${restored}`);
  const { hash, hashRevision } = JSON.parse(
    await tool("etcdutl", "hashkv", join(restored, "member", "snap", "db"), "--write-out=json"),
  );
  assert.deepEqual({ revision: hashRevision, hash }, state);
  assert.deepEqual(await withMember(join(scratch, paths.dataDir), stateOf), state);
}

/** Copies the member and the test program to `root`. The latter is bundled, because type stripping is slow in the VM. */
async function install(root: string): Promise<void> {
  const installation = join(root, paths.installation);
  await cp(await nodeFiles(), root, { recursive: true, verbatimSymlinks: true });
  await cp(await npmFiles(), installation, { recursive: true });
  await cp(dirname(bundledProgram()), join(installation, "node"), { recursive: true });
  await copyFile(join(checkout, "package.json"), join(installation, "package.json"));
  await mkdir(dirname(join(root, paths.testNode)));
  await copyFile(join(root, paths.memberNode), join(root, paths.testNode));
  const bundle = await rolldown({ input: join(import.meta.dirname, "guest.ts"), platform: "node" });
  await bundle.write({ file: join(root, paths.testProgram) });
  await bundle.close();
}

/** Runs a member on the host, and kills it afterwards, so that the next start also has to replay the WAL. */
async function withMember<T>(dataDir: string, work: (client: TestClient) => Promise<T>): Promise<T> {
  const member = await start({ kind: "etcdlike", dataDir });
  const client = new TestClient(member.endpoint);
  try {
    return await work(client);
  } finally {
    client.close();
    await member.kill();
    await member.stop();
  }
}

/** Writes values from a few bytes to several pages. */
async function fill(client: TestClient): Promise<StoreState> {
  for (let i = 0; i < 200; i++) await put(client, `host/${i % 150}`, randomBytes(i * i));
  return stateOf(client);
}
