// Injects faults into three real processes in network namespaces under traffic, and checks every client response.
//
//   node test/chaos/main.ts [--seed N] [--rounds N] [--rate N] [PART...]
//
// Runs every scenario whose name contains one of the PARTs (default: all), each on a new cluster, once that serves
// `--rate` operations per second. It needs root. Its network and mounts are private to the process, and vanish with it.
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isOutside, runInside } from "../tools/network.ts";
import { scenarios } from "./faults.ts";
import { runScenario } from "./run.ts";

if (isOutside) await runInside({ namespaces: ["net", "mount"] });

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string" },
    rounds: { type: "string", default: "1" },
    rate: { type: "string", default: "10" },
  },
});
const firstSeed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31));
const chosen = scenarios.filter(
  ({ name }) => positionals.length === 0 || positionals.some((part) => name.includes(part)),
);
const counts = { passed: 0, failed: 0 };
for (let round = 0; round < Number(values.rounds); round++)
  for (const scenario of chosen) {
    const seed = firstSeed + round;
    const started = performance.now();
    try {
      const text = await runScenario(scenario, { seed, operationsPerSecondMin: Number(values.rate) });
      counts.passed++;
      console.log(`ok   ${scenario.name} (${seconds(started)}): ${text}`);
    } catch (error) {
      counts.failed++;
      console.log(`FAIL ${scenario.name} (${seconds(started)}, --seed ${seed})`);
      console.log(error instanceof Error ? error.stack : String(error));
    }
  }
console.log(`${counts.passed} passed, ${counts.failed} failed`);
exitProcess(counts.failed === 0 && counts.passed > 0 ? 0 : 1);

function seconds(startedMs: number): string {
  return `${((performance.now() - startedMs) / 1000).toFixed(1)} s`;
}
