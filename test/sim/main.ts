// `npm run sim` runs the cluster simulator, or with --archive or --operator the simulator of that part.
const isPart = process.argv.includes("--archive") || process.argv.includes("--operator");
await import(isPart ? "./seeded/main.ts" : "./cluster/main.ts");
