// Collects the output of a transcript's members and commands. Log lines below the chosen level are dropped. The level
// NONE drops all output.

import type { RaftLogger } from "../logger.ts";

export const levelNames = ["DEBUG", "INFO", "WARN", "ERROR", "FATAL", "NONE"] as const;

export class Output implements RaftLogger {
  text = "";
  /** The position of the chosen level in levelNames. */
  level = 0;

  get isQuiet(): boolean {
    return this.level === levelNames.length - 1;
  }

  clear(): void {
    this.text = "";
  }

  /** Sets the level by its name in any letter case. Returns false for an unknown name. */
  setLevel(name: string): boolean {
    const level: number = (levelNames as readonly string[]).indexOf(name.toUpperCase());
    if (level >= 0) this.level = level;
    return level >= 0;
  }

  write(text: string): void {
    if (!this.isQuiet) this.text += text;
  }

  /** Runs a function, and puts two spaces before each line that it writes. */
  indented<T>(run: () => T): T {
    const before = this.text;
    this.text = "";
    const result = run();
    const lines = this.text.split("\n");
    if (lines.at(-1) === "") lines.pop();
    this.text = before + lines.map((line) => `  ${line}\n`).join("");
    return result;
  }

  debug(line: string): void {
    this.#log(0, line);
  }

  info(line: string): void {
    this.#log(1, line);
  }

  warning(line: string): void {
    this.#log(2, line);
  }

  error(line: string): void {
    this.#log(3, line);
  }

  #log(level: number, line: string): void {
    if (level >= this.level) this.write(`${levelNames[level]} ${line}\n`);
  }
}
