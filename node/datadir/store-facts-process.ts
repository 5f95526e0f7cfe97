// The child process of store-facts.ts. It prints the facts of the LMDB store in the given directory as JSON.

import { ignoreSignals } from "../lib/ignore-signals.ts";
import { Environment } from "../storage/lmdb/environment.ts";
import { StoreReader } from "../storage/lmdb/reader.ts";
import { factsOf, type StoreReport } from "./store-facts.ts";
import { contentsOfBackend, summaryOf } from "./store-summary.ts";

ignoreSignals();

try {
  process.stdout.write(JSON.stringify(readStore(process.argv[2] ?? "")));
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 1;
}

function readStore(dir: string): StoreReport {
  const environment = new Environment(dir, { readOnly: true });
  const reader = new StoreReader({ environment, file: dir, onFatal: () => {} });
  try {
    const contents = contentsOfBackend(reader);
    return { facts: factsOf(contents), summary: summaryOf(contents) };
  } finally {
    reader.close();
    environment.close(() => {});
  }
}
