// `npm run bench -- [SCENARIO] [OPTIONS]` runs one scenario. The comment at the top of its file lists its options.
import { join } from "node:path";

const scenarios: Readonly<Record<string, string>> = {
  compare: "etcdlike beside etcd, for the tables of the manual (the default)",
  cost: "the CPU time of puts and reads, beside another checkout or etcd",
  archive: "a continuous archive and its restore",
  "archive-replay": "`archive log` and an undo's preview on a week of segments",
  "audit-cost": "what the audit log adds to the CPU time of a put",
  "cpu-limit": "elections, leases and probes under a CPU limit",
  "distant-leader": "how long a distant member leads after the leader is killed",
  "etcd-archive": "an archive of a real etcd: its cost to etcd, its lag and its memory",
  "large-store": "each step in the life of a store that is larger than memory",
  "memory-limit": "three members under a memory limit",
  "quota-cost": "the cost of 100 prefix quotas",
  tenants: "100 tenants, of which one floods",
  usage: "the cost of the Usage service",
};

const usage = [
  "Usage: npm run bench -- [SCENARIO] [OPTIONS]\n",
  ...Object.entries(scenarios).map(([name, measures]) => `  ${name.padEnd(16)}${measures}`),
].join("\n");

const first = process.argv[2] ?? "-";
const name = first.startsWith("-") ? "compare" : first;
if (first === "--help") {
  console.log(usage);
} else if (Object.hasOwn(scenarios, name)) {
  // The scenario sees the command line that it would have as a program of its own.
  const file = join(import.meta.dirname, `${name}.ts`);
  process.argv.splice(1, name === first ? 2 : 1, file);
  await import(file);
} else {
  console.error(`unknown scenario "${name}"\n\n${usage}`);
  process.exitCode = 2;
}
