// Follows the numbered steps of a page as a reader does: it saves the files (yaml and bash blocks), runs the shell blocks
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
  /** Relative to docs/kubernetes. */
  readonly page: string;
  readonly heading: string;
}

/** What differs between the page's example and the test. */
export interface Reader {
  /** The shell's working directory. */
  readonly directory: string;
  readonly helm: "helm" | "helm-3";
  /** Applied to each step when it is followed. */
  readonly substitute: (text: string) => string;
  /** Wraps the shell's command, for a reader who works on a node. */
  readonly wrap?: (command: string, args: readonly string[]) => readonly [string, readonly string[]];
  /** More environment variables for the shell. */
  readonly env?: Readonly<Record<string, string>>;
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
    this.#steps = withExamples(section)
      .split(/^\d+\. /m)
      .slice(1);
    this.#reader = reader;
  }

  /** The numbers of the steps that have not been followed yet. */
  get remaining(): readonly number[] {
    return this.#steps.map((_, index) => index + 1).filter((number) => !this.#followed.has(number));
  }

  /** Returns what the step's last shell block has printed. */
  async follow(number: number): Promise<string> {
    const written = this.#steps[number - 1];
    assert.ok(written !== undefined, `there is a step ${number}`);
    const step = this.#reader.substitute(written);
    let output = "";
    for (const [, indent = "", language, block = ""] of step.matchAll(/^( *)```(\w+)\n([\s\S]*?)^ *```$/gm)) {
      const text = block.replaceAll(new RegExp(`^${indent}`, "gm"), "");
      if (language === "sh") output = await this.#run(text);
      else if (language === "yaml" || language === "bash")
        await writeFile(join(this.#reader.directory, fileNameIn(step)), text);
      else assert.match(output, patternOf(text));
    }
    this.#followed.add(number);
    return output;
  }

  async #run(script: string): Promise<string> {
    const { directory, helm, signal, wrap } = this.#reader;
    const tools = [await kubernetesTool("kubectl"), await kubernetesTool(helm)].map(dirname);
    const env = {
      PATH: [...tools, process.env["PATH"]].join(":"),
      HOME: directory,
      KUBECONFIG: adminKubeconfig,
      ...this.#reader.env,
    };
    // `timeout` passes a signal on to the shell's children.
    const shell = [
      `--chdir=${directory}`,
      "timeout",
      blockTimeout,
      "bash",
      // Its input is a socket, so Bash would otherwise read .bashrc instead of BASH_ENV.
      "--norc",
      "-e",
      "-o",
      "pipefail",
      "-c",
      script,
    ];
    const [command, args] = wrap?.("env", shell) ?? ["env", shell];
    return (await execute(command, args, { env, signal })).stdout;
  }
}

function fileNameIn(step: string): string {
  const name = /`([\w-]+\.(?:yaml|env))`/.exec(step)?.[1];
  assert.ok(name !== undefined, "a step that shows a file names it");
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
