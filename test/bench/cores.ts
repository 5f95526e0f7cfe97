// What it would bring to serve connections on threads of their own: the prototype of cores-server.ts without and with them.
// The main thread's time a call limits the rate on any number of processors.
//
//   npm run bench:cores -- [--rounds N] [--threads 0,1]
import { join } from "node:path";
import { parseArgs } from "node:util";
import { endProcess } from "../../node/lib/end-process.ts";
import { start } from "../tools/member.ts";
import { secureListener } from "../tools/secure.ts";
import { h2load, warmUpDivisor } from "./load.ts";
import { preciseCpuSecondsOf, threadTimesOf } from "./process.ts";
import { Table } from "./table.ts";
import { putCall } from "./workloads.ts";

const { values: args } = parseArgs({
  options: { rounds: { type: "string", default: "3" }, threads: { type: "string", default: "0,1" } },
});

const program = join(import.meta.dirname, "cores-server.ts");
const request = { key: putCall.request.key, serializable: true };
const rangeCall = { path: "/etcdserverpb.KV/Range", type: "RangeRequest", request };
const loads = [
  { calls: 100_000, connections: 10, streams: 100 },
  { calls: 50_000, connections: 100, streams: 1 },
  { calls: 10_000, connections: 1, streams: 1 },
];

async function cpuSeconds(pid: number): Promise<{ readonly main: number; readonly all: number }> {
  return {
    main: (await threadTimesOf(pid)).get(String(pid))?.seconds ?? 0,
    all: await preciseCpuSecondsOf(pid),
  };
}

const counts = args.threads.split(",");
const table = new Table(counts.map((count) => `${count} threads`));
for (let round = 0; round < Number(args.rounds); round++)
  for (const count of counts) {
    const { ports, flags, url, remove } = await secureListener();
    const server = await start({ kind: "etcdlike", program, ports, flags: [...flags, "--threads", count] });
    for (const [name, call] of Object.entries({ put: putCall, "serializable range": rangeCall }))
      for (const load of loads) {
        await h2load(server, call, load.calls / warmUpDivisor, load, url);
        const before = await cpuSeconds(server.pid);
        const { callsPerSecond } = await h2load(server, call, load.calls, load, url);
        const after = await cpuSeconds(server.pid);
        const add = (measure: string, value: number) =>
          table.add(
            `${name} over TLS, ${load.connections} x ${load.streams}`,
            measure,
            `${count} threads`,
            value,
          );
        add("calls/s", callsPerSecond);
        add("CPU us/call", ((after.all - before.all) * 1e6) / load.calls);
        add("of it the main thread", ((after.main - before.main) * 1e6) / load.calls);
      }
    await server.stop();
    await remove();
  }
table.print();
endProcess(0);
