// Prints the results of another project's tests: one line per test, a summary of the failures, and the totals.
import { exitProcess } from "../../node/lib/exit-process.ts";

export type Outcome = "passed" | "failed" | "skipped";

const outputCharactersMax = 6_000;

export class Report {
  readonly #failed: string[] = [];
  #passedCount = 0;

  /** Runs one test. The end of its output is printed if it fails. */
  async run(
    name: string,
    test: () => Promise<{ readonly outcome: Outcome; readonly output: string }>,
  ): Promise<void> {
    const startedMs = performance.now();
    const { outcome, output } = await test();
    const word = { passed: "ok  ", failed: "FAIL", skipped: "skip" }[outcome];
    const line = `${word} ${name} (${((performance.now() - startedMs) / 1000).toFixed(1)} s)`;
    console.log(line);
    if (outcome === "passed") this.#passedCount++;
    if (outcome !== "failed") return;
    this.#failed.push(line);
    console.log(output.slice(-outputCharactersMax).trimEnd().replaceAll(/^/gm, "     "));
  }

  /** Prints the totals and exits. A run in which no test passed counts as failed. */
  end(): never {
    if (this.#failed.length > 0) console.log(["failed:", ...this.#failed].join("\n"));
    console.log(`${this.#passedCount} passed, ${this.#failed.length} failed`);
    exitProcess(this.#failed.length === 0 && this.#passedCount > 0 ? 0 : 1);
  }
}
