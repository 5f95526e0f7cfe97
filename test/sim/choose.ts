// `npm run test:sim` runs the cluster simulator, or the continuous archive simulator with --archive.
await import(process.argv.includes("--archive") ? "./archive/main.ts" : "./cluster/main.ts");
