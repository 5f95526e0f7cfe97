// The command `etcdlike read-text`. With it, a script reads a person's file exactly as a member does.

import { readTextFile } from "../lib/text/text-file.ts";
import { type Command, printed } from "./command.ts";

export const readText: Command = {
  synopsis: "FILE",
  summary: "Prints a text file as etcdlike reads it: in UTF-8, with LF line endings and no byte-order mark.",
  details: "FILE must be UTF-8, or UTF-16 with a byte-order mark.",
  wordCount: [1, 1],
  flags: {},
  run: async ({ words: [path = ""] }) => printed(readTextFile(path)),
};
