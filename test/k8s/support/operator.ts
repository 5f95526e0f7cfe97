// Runs the operator as a separate process, with the control plane's admin kubeconfig.
import { join } from "node:path";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { freePort } from "../../../node/lib/testing/scratch.ts";
import { type Background, startInBackground } from "../../tools/background.ts";
import { bundledProgram } from "../../tools/bundle.ts";
import type { ControlPlane } from "./control-plane.ts";

export interface RunningOperator extends Background {
  /** The base URL of /metrics, /livez and /readyz. */
  readonly url: string;
}

/** Starts the operator, and waits until its caches are synced. By default it runs from the bundle. */
export async function startOperator(
  plane: ControlPlane,
  flags: readonly string[] = [],
  [program, ...args]: readonly [string, ...string[]] = [process.execPath, bundledProgram("operator/main.js")],
): Promise<RunningOperator> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const started = startInBackground(program, [...args, `--listen=127.0.0.1:${port}`, ...flags], {
    logFile: join(plane.dir, "operator.log"),
    env: { KUBECONFIG: plane.adminKubeconfig },
  });
  await eventually("the operator is ready", async () => {
    if (!started.isRunning()) throw new Error(`the operator exited:\n${started.tail()}`);
    const response = await fetch(`${url}/readyz`).catch(() => undefined);
    return response?.status === 200;
  });
  return { ...started, url };
}
