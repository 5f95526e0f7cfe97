// `npm run sim` runs the cluster simulator, or with --archive, --operator, --history or --sites the simulator of that part.
const isPart = ["--archive", "--operator", "--history", "--sites"].some((flag) =>
  process.argv.includes(flag),
);
await import(isPart ? "./seeded/main.ts" : "./cluster/main.ts");
