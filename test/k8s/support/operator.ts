// The operator as a process of its own, with the rights of whoever the kubeconfig names.
import { join } from "node:path";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { freePort } from "../../../node/lib/testing/scratch.ts";
import { type Background, startInBackground } from "../../tools/background.ts";
import { bundledProgram } from "../../tools/bundle.ts";
import type { ControlPlane } from "./control-plane.ts";

export interface RunningOperator extends Background {
  /** Where it serves /metrics, /livez and /readyz. */
  readonly url: string;
}

/** Started, and with a copy of everything it watches. Without a command it runs from the bundle. */
export async function startOperator(
  bed: ControlPlane,
  flags: readonly string[] = [],
  [program, ...args]: readonly [string, ...string[]] = [process.execPath, bundledProgram("operator/main.js")],
): Promise<RunningOperator> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const started = startInBackground(program, [...args, `--listen=127.0.0.1:${port}`, ...flags], {
    logFile: join(bed.folder, "operator.log"),
    env: { KUBECONFIG: bed.adminKubeconfig },
  });
  await eventually("the operator is ready", async () => {
    if (!started.isRunning()) throw new Error(`the operator ended:\n${started.tail()}`);
    const answer = await fetch(`${url}/readyz`).catch(() => undefined);
    return answer?.status === 200;
  });
  return { ...started, url };
}
