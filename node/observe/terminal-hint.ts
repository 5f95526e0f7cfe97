// Tells a person who has started a member in a terminal what to try next.

import { isatty } from "node:tty";
import { plainText } from "../lib/text/plain-text.ts";
import { nonBlocking, StreamOutput } from "./log-output.ts";

/** Prints nothing unless standard error is a terminal. `isNpm` says that the command is not on the user's PATH. */
export function printTerminalHint(clientUrls: readonly string[], isNpm: boolean): void {
  if (!isatty(2)) return;
  const [command, [url = ""]] = [isNpm ? "npx etcdlike" : "etcdlike", clientUrls];
  const flag = /^http:\/\/(localhost|127\.0\.0\.1):2379$/.test(url) ? "" : ` --endpoints ${url}`;
  const lines = [
    `etcdlike serves clients on ${clientUrls.join(", ")}. Press Ctrl-C to stop it.`,
    `In another terminal, try: ${command} put greeting hello${flag}`,
    `To watch three members elect a leader, run: ${command} demo`,
  ];
  new StreamOutput(nonBlocking(2), { onDropped() {} }).write(plainText(`\n${lines.join("\n")}\n`));
}
