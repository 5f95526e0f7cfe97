// Measures how costs grow with 10 times the work, next to a real etcd. Every row runs at a tenth of its size and at
// full size.
//
//   node test/scale/main.ts [--row NAME,...] [--factor F] [--heap MIB] [--memory MIB] [--kinds etcd,etcdlike]
//
// `--factor` multiplies all sizes: use 1 before a release, and 0.01 for every change. The run fails if an etcdlike
// member exits, responds wrongly or uses more anonymous memory than `--memory`. Times are printed, but never fail the
// run.
import { cpus, loadavg } from "node:os";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import type { MemberKind } from "../tools/member.ts";
import { type Row, RowRun } from "./row-run.ts";
import { clock } from "./rows/clock.ts";
import { cluster } from "./rows/cluster.ts";
import { connections } from "./rows/connections.ts";
import { deletion } from "./rows/deletion.ts";
import { disk } from "./rows/disk.ts";
import { files } from "./rows/files.ts";
import { foreign } from "./rows/foreign.ts";
import { growth } from "./rows/growth.ts";
import { keys } from "./rows/keys.ts";
import { leases } from "./rows/leases.ts";
import { maintenance } from "./rows/maintenance.ts";
import { ranges } from "./rows/ranges.ts";
import { values } from "./rows/values.ts";
import { versions } from "./rows/versions.ts";
import { watches } from "./rows/watches.ts";
import { type Run, tableOf } from "./table.ts";

const rows: readonly Row[] = [
  keys,
  growth,
  cluster,
  values,
  versions,
  maintenance,
  files,
  foreign,
  leases,
  watches,
  deletion,
  connections,
  ranges,
  disk,
  clock,
];

const { values: args } = parseArgs({
  options: {
    row: { type: "string", default: rows.map(({ name }) => name).join(",") },
    factor: { type: "string", default: "1" },
    heap: { type: "string", default: "512" },
    memory: { type: "string", default: "1536" },
    kinds: { type: "string", default: "etcd,etcdlike" },
  },
});
const kinds = args.kinds.split(",") as MemberKind[];
const limits = { heapMib: Number(args.heap), memoryMib: Number(args.memory) };
const chosen = args.row.split(",").map((name) => {
  const row = rows.find((one) => one.name === name);
  if (row === undefined)
    throw new Error(`no row is called ${name}; there are ${rows.map((one) => one.name).join(", ")}`);
  return row;
});

let failures = 0;
console.log(`${cpus().length} processors, load ${loadavg()[0]?.toFixed(1)}`);
for (const row of chosen) {
  const runs: Run[] = [];
  for (const kind of kinds.filter((one) => row.kinds?.includes(one) !== false))
    for (const part of [0.1, 1]) {
      const size = Math.max(1, Math.round(row.size * Number(args.factor) * part));
      const rowRun = new RowRun(kind, size, limits);
      try {
        await rowRun.run(row);
      } catch (error) {
        // A failure of etcd is reported, but does not fail the run.
        if (kind === "etcdlike") failures++;
        console.log(
          `${kind === "etcdlike" ? "FAIL " : ""}${row.name}, ${kind}, ${size} ${row.unit}: ${error}`,
        );
      }
      const figures = new Map(rowRun.measured.map((one) => [one.what, one.figures]));
      runs.push({ kind, size, figures });
    }
  if (runs.length > 0) console.log(`\n${tableOf(row.unit, runs)}`);
}
console.log(failures === 0 ? "\nall rows hold" : `\n${failures} runs failed`);
exitProcess(failures === 0 ? 0 : 1);
