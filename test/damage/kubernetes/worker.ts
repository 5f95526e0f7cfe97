// The child process that runs trials for pool.ts, one at a time.
import { runTrial, type Trial } from "./trial.ts";

process.on("message", async (trial: Trial) => process.send?.(await runTrial(trial)));
process.on("disconnect", () => process.exit(0));
