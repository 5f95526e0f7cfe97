// Compares members with a lower bound: runs the write workloads on them and on a server that only syncs and responds. A
// rate that this floor server does not reach is limited by the load generator, the kernel, the disk or Node.
//
//   npm run bench:floor -- [--rounds N] [--kinds etcd,built]
import { join } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { start } from "../tools/member.ts";
import { type Contender, contendersOf } from "./contenders.ts";
import { warmUpDivisor } from "./load.ts";
import { preciseCpuSecondsOf } from "./process.ts";
import { Table } from "./table.ts";
import { workloads } from "./workloads.ts";

const { values: args } = parseArgs({
  options: { rounds: { type: "string", default: "3" }, kinds: { type: "string", default: "etcd,built" } },
});

const floor: Contender = {
  name: "floor",
  kind: "etcdlike",
  program: join(import.meta.dirname, "floor-server.ts"),
};
const contenders = [...contendersOf(args.kinds), floor];
const table = new Table(contenders.map(({ name }) => name));
for (let round = 0; round < Number(args.rounds); round++)
  for (const contender of contenders) {
    const member = await start(contender);
    for (const { name, run, calls } of workloads.filter((one) => /^(put|txn),/.test(one.name))) {
      await run(member, calls / warmUpDivisor, "");
      const before = await preciseCpuSecondsOf(member.pid);
      const { callsPerSecond } = await run(member, calls, "");
      const seconds = (await preciseCpuSecondsOf(member.pid)) - before;
      table.add(name, "calls/s", contender.name, callsPerSecond);
      table.add(name, "CPU us/call", contender.name, (seconds * 1e6) / calls);
    }
    await member.stop();
  }
table.print();
exitProcess(0);
