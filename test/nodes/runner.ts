// Runs the stages of stages.ts. Kubernetes starts once for each address family, and each test file runs in a separate
// process.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { installCrds, kubectlFor } from "../k8s/support/kubectl.ts";
import { deleteCrds, deleteNamespacesOf, reset } from "./cleanup.ts";
import { adminKubeconfig, startHarness, stopHarness } from "./harness.ts";
import { startKubeadmCluster } from "./kubeadm-cluster.ts";
import { isChosen, kubeadmFiles, type Stage, stages } from "./stages.ts";

const filesOf = ({ files, parallelFile }: Stage) =>
  parallelFile === undefined ? files : [parallelFile, ...files];

/** Runs the files whose names contain one of `parts`, or all. Resolves to the exit code. */
export async function runStages(parts: readonly string[]): Promise<number> {
  const listed = [...stages.flatMap(filesOf), ...kubeadmFiles].map((file) => `${file}.test.ts`);
  assert.deepEqual(
    listed.sort(),
    globSync("*.test.ts", { cwd: import.meta.dirname }).sort(),
    "every file has a stage",
  );
  const chosen = stages.filter((stage) => filesOf(stage).some((file) => isChosen(file, parts)));
  const chosenKubeadmFiles = kubeadmFiles.filter((file) => isChosen(file, parts));
  if (chosen.length === 0 && chosenKubeadmFiles.length === 0) {
    console.error(`no test file matches ${parts.join(" ")}`);
    return 2;
  }
  const failed: string[] = [];
  for (const addressing of new Set(chosen.map((stage) => stage.addressing))) {
    const sinceMs = performance.now();
    await startHarness(addressing);
    console.log(
      `Kubernetes with ${addressing} is ready (${((performance.now() - sinceMs) / 1000).toFixed(1)} s)`,
    );
    try {
      for (const stage of chosen) {
        if (stage.addressing === addressing) failed.push(...(await runStage(stage, parts)));
      }
    } finally {
      await stopHarness();
    }
  }
  for (const file of chosenKubeadmFiles) {
    await startKubeadmCluster();
    try {
      if (!(await runFile(file))) failed.push(file);
    } finally {
      await stopHarness();
    }
  }
  console.log(failed.length === 0 ? "all files passed" : `failed files: ${failed.join(" ")}`);
  return failed.length === 0 ? 0 : 1;
}

/** Resolves to the test files that failed. No CRDs are installed before or after a stage. */
export async function runStage(stage: Stage, parts: readonly string[]): Promise<readonly string[]> {
  const { concurrency, parallelFile, installsCrds } = stage;
  const failed: string[] = [];
  const cleanups: Promise<void>[] = [];
  const run = async (file: string) => {
    if (!(await runFile(file))) failed.push(file);
  };
  const cleanUpInBackground = (file: string) =>
    deleteNamespacesOf(file).catch((error: Error) => {
      console.log(`${file}: FAIL cleanup: ${error.message}`);
      failed.push(file);
    });
  const queue = stage.files.filter((file) => isChosen(file, parts));
  const work = async () => {
    for (let file = queue.shift(); file !== undefined; file = queue.shift()) {
      await run(file);
      if (concurrency === undefined) await reset();
      else cleanups.push(cleanUpInBackground(file));
      if (installsCrds) await deleteCrds();
    }
  };
  const runParallelFile = async () => {
    if (parallelFile === undefined || !isChosen(parallelFile, parts)) return;
    await run(parallelFile);
    await cleanUpInBackground(parallelFile);
  };

  if (!installsCrds) await installCrds(await kubectlFor(adminKubeconfig));
  await Promise.all([runParallelFile(), ...Array.from({ length: concurrency ?? 1 }, work)]);
  await Promise.all(cleanups);
  await deleteCrds();
  return failed;
}

/** Runs one file, and prints its output with the file's name before each line. */
export async function runFile(file: string): Promise<boolean> {
  const child = spawn(process.execPath, [join(import.meta.dirname, "main.ts"), "file", file], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  createInterface(child.stdout).on("line", (line) => console.log(`${file}: ${line}`));
  const [code] = await once(child, "close");
  return code === 0;
}
