// `npm run crds` writes the CRDs into crds/ and into the Helm chart. With --check, it writes nothing and fails if they are stale.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { stringify } from "yaml";
import { customResourceDefinitions } from "./crds.ts";

const root = join(import.meta.dirname, "..", "..");
const outputDirs = [join(root, "crds"), join(root, "charts", "etcdlike", "files", "crds")];
const header = '# Generated from operator/api by "npm run crds".\n';
const generated = new Map(
  customResourceDefinitions().map((definition) => [
    `${definition.metadata.name}.yaml`,
    header + stringify(definition, { version: "1.1", lineWidth: 0, aliasDuplicateObjects: false }),
  ]),
);

for (const dir of outputDirs) {
  if (process.argv.includes("--check")) check(dir);
  else for (const [name, text] of generated) writeFileSync(join(dir, name), text);
}

function check(dir: string): void {
  const found = new Map(readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), "utf8")]));
  const differing = [...new Set([...generated.keys(), ...found.keys()])]
    .filter((name) => generated.get(name) !== found.get(name))
    .sort();
  if (differing.length === 0) return;
  console.error(`${relative(root, dir)} is stale, run "npm run crds":\n  ${differing.join("\n  ")}`);
  process.exitCode = 1;
}
