// Runs the suites of table.ts. This is `npm run test:release`, and with `--tier gate` it is `.ci/run`.
import { join } from "node:path";
import { parseArgs } from "node:util";
import { modeVariable } from "../../node/lib/testing/mode.ts";
import { checkout } from "../release/version.ts";
import { Checkout } from "./inputs.ts";
import { unmetNeedsOf } from "./needs.ts";
import { printStatus } from "./results.ts";
import { limitMinutesOf, runDirectly, runSuites } from "./runner.ts";
import { type Suite, suites, suitesOf, tiers } from "./table.ts";

const usage = `Usage:
  npm run test:release [-- OPTIONS]             run each suite that has not passed with its files yet
  npm run test:release -- --status [OPTIONS]    list those suites and run nothing; exit with 0 if there is none
  npm run test:release -- [OPTIONS] SUITE...    run these suites
  npm run test:release -- SUITE -- ARGUMENT...  run one suite with arguments of its own, and show its output

Options:
  --tier gate|release|nightly  the suites to run (default "release"); nightly also selects their full forms
  --changed                    only the suites that the changes since --base can affect
  --base COMMIT                default "main"
  --fresh                      ignore the results of earlier runs
  --list                       print the chosen suites as JSON, and run nothing`;

function reject(message: string): never {
  console.error(message);
  process.exit(2);
}

const argv = process.argv.slice(2);
const separator = argv.includes("--") ? argv.indexOf("--") : argv.length;
const { values, positionals: named } = (() => {
  try {
    return parseArgs({
      args: argv.slice(0, separator),
      allowPositionals: true,
      options: {
        tier: { type: "string", default: "release" },
        changed: { type: "boolean", default: false },
        base: { type: "string", default: "main" },
        fresh: { type: "boolean", default: false },
        status: { type: "boolean", default: false },
        list: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    });
  } catch (error) {
    return reject(`${(error as Error).message}\n\n${usage}`);
  }
})();
if (values.help) {
  console.log(usage);
  process.exit(0);
}
const tier =
  tiers.find((one) => one === values.tier) ??
  reject(`--tier is "${values.tier}"; expected one of ${tiers.join(", ")}`);
if (tier === "nightly") process.env[modeVariable] = "full";

const suiteNamed = (name: string): Suite =>
  suites.find((suite) => suite.name === name) ??
  reject(`unknown suite "${name}"; the suites are ${suites.map((suite) => suite.name).join(", ")}`);
const candidates = named.length === 0 ? suitesOf(tier) : named.map(suiteNamed);
const chosen = values.changed ? new Checkout(checkout).affectedSince(values.base, candidates) : candidates;
if (values.list) {
  console.log(
    JSON.stringify(
      chosen.map((suite) => ({
        name: suite.name,
        needs: suite.needs ?? [],
        limitMinutes: limitMinutesOf(suite),
      })),
    ),
  );
  process.exit(0);
}
const places = { checkout, directory: join(checkout, ".tmp", "results") };
if (values.status) process.exit(printStatus(chosen, places, console.log) ? 0 : 1);
const unmet = unmetNeedsOf(chosen);
if (unmet.length > 0) reject([...unmet, `0 passed, ${chosen.length} failed`].join("\n"));

if (separator < argv.length) {
  const [name] = named;
  if (name === undefined || named.length > 1)
    reject(`arguments are for one suite, but ${named.length} are named`);
  process.exitCode = await runDirectly(suiteNamed(name), argv.slice(separator + 1), checkout);
} else {
  const isRelease = tier === "release" && named.length === 0;
  const reusesResults = isRelease && !values.fresh;
  const hasPassed = await runSuites(chosen, { ...places, reusesResults, print: console.log });
  // A file may have changed after a suite that depends on it has passed.
  process.exitCode = hasPassed && (!isRelease || printStatus(chosen, places, console.log)) ? 0 : 1;
}
