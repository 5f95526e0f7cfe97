// The child process of probe.ts. It reads every record of the store in the directory that is its argument.

import { ignoreSignals } from "../../lib/ignore-signals.ts";
import { walkStore } from "./walk.ts";

ignoreSignals();

try {
  walkStore(process.argv[2] ?? "", () => {});
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 1;
}
