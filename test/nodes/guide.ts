// Follows the numbered steps of a page below docs/kubernetes as a reader does: it saves the manifests, runs the shell blocks
// in a real shell, and compares what they print with the text block that comes next.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { withExamples } from "../docs/examples.ts";
import { checkout } from "../release/version.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { adminKubeconfig } from "./harness.ts";

const execute = promisify(execFile);
/** This only detects a hang. The pages' own timeouts are longer. */
const blockTimeout = "20m";

export interface Section {
  readonly page: string;
  readonly heading: string;
}

/** What differs between the page's example and the test. */
export interface Reader {
  /** The shell's working directory. */
  readonly directory: string;
  readonly helm: "helm" | "helm-3";
  readonly substitute: (text: string) => string;
  /** Stops a command that still runs when the test ends. */
  readonly signal: AbortSignal;
}

export class Guide {
  readonly #steps: readonly string[];
  readonly #reader: Reader;
  readonly #followed = new Set<number>();

  constructor({ page, heading }: Section, reader: Reader) {
    const sections = readFileSync(join(checkout, "docs", "kubernetes", page), "utf8").split(/^#{2,} /m);
    const section = sections.find((one) => one.startsWith(`${heading}\n`));
    assert.ok(section !== undefined, `${page} has the section "${heading}"`);
    this.#steps = reader
      .substitute(withExamples(section))
      .split(/^\d+\. /m)
      .slice(1);
    this.#reader = reader;
  }

  /** The numbers of the steps that have not been followed yet. */
  get remaining(): readonly number[] {
    return this.#steps.map((_, index) => index + 1).filter((number) => !this.#followed.has(number));
  }

  async follow(number: number): Promise<void> {
    const step = this.#steps[number - 1];
    assert.ok(step !== undefined, `there is a step ${number}`);
    let output = "";
    for (const [, indent = "", language, block = ""] of step.matchAll(/^( *)```(\w+)\n([\s\S]*?)^ *```$/gm)) {
      const text = block.replaceAll(new RegExp(`^${indent}`, "gm"), "");
      if (language === "sh") output = await this.#run(text);
      else if (language === "yaml") await writeFile(join(this.#reader.directory, fileNameIn(step)), text);
      else assert.match(output, patternOf(text));
    }
    this.#followed.add(number);
  }

  async #run(script: string): Promise<string> {
    const { directory, helm, signal } = this.#reader;
    const tools = [await kubernetesTool("kubectl"), await kubernetesTool(helm)].map(dirname);
    const env = {
      PATH: [...tools, process.env["PATH"]].join(":"),
      HOME: directory,
      KUBECONFIG: adminKubeconfig,
    };
    // `timeout` passes a signal on to the shell's children.
    const command = [blockTimeout, "bash", "-e", "-o", "pipefail", "-c", script];
    return (await execute("timeout", command, { cwd: directory, env, signal })).stdout;
  }
}

function fileNameIn(step: string): string {
  const name = /`([\w-]+\.yaml)`/.exec(step)?.[1];
  assert.ok(name !== undefined, "a step with a manifest names its file");
  return name;
}

/** In the expected output, "..." matches any text within a line, or any number of lines if it is alone on its line. */
function patternOf(expected: string): RegExp {
  const source = expected
    .replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")
    .replaceAll(/^(\\\.){3}\n/gm, "(?:.*\n)*")
    .replaceAll(/(\\\.){3}/g, ".*");
  return new RegExp(`^${source}$`);
}
