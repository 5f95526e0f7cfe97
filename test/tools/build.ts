// Builds the Go tools: `node test/tools/build.ts [family...]`. A family is a group of programs built together; see
// toolchain.ts.
import { buildFamily, defaultFamilies, familyNames } from "./toolchain.ts";

const wanted = process.argv.slice(2);
const unknown = wanted.filter((name) => !familyNames.includes(name));
if (unknown.length > 0) {
  console.error(`unknown family ${unknown.join(", ")}; known: ${familyNames.join(", ")}`);
  process.exit(2);
}
for (const name of wanted.length > 0 ? wanted : defaultFamilies) {
  const started = performance.now();
  const directory = await buildFamily(name);
  console.log(`${name}: ${directory} (${((performance.now() - started) / 1000).toFixed(1)} s)`);
}
