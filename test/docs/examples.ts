// Reads the manifests in docs/examples.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

const directory = join(import.meta.dirname, "..", "..", "docs", "examples");

export const exampleNames: readonly string[] = globSync("*.yaml", { cwd: directory }).sort();

export function example(name: string): string {
  return readFileSync(join(directory, name), "utf8");
}

/** Replaces each link to an example with a code block, so that a test that follows the page also applies the example. */
export function withExamples(page: string): string {
  return page.replace(
    /\[[^\]]+\]\(\.\.\/examples\/([\w-]+\.yaml)\)/g,
    (_, name) => `\n\`\`\`yaml\n${example(name)}\`\`\`\n`,
  );
}
