// `npm run test:sim` runs the cluster simulator, or with --archive that of the continuous archive.
await import(process.argv.includes("--archive") ? "./archive/main.ts" : "./cluster/main.ts");
