// The commands for a stopped member's data directory: `inspect`, `export-datadir` and `defrag`.

import { writeFileSync } from "node:fs";
import { plainText } from "../../lib/text/plain-text.ts";
import { type Command, etcdutlExitCodes, printed } from "../command.ts";
import { defragmentDataDir } from "./defragment.ts";
import { endOfLog } from "./end-of-log.ts";
import { exportDataDir } from "./export-data-dir.ts";
import { inspectDataDir } from "./inspect.ts";

const dataDirFlag = { value: "DIR", help: "data directory of the stopped member" };
const walDirFlag = { value: "DIR", help: "WAL directory (default: member/wal in the data directory)" };

export const inspect: Command = {
  synopsis: "DIR [flags]",
  summary: "Prints a JSON report of the contents of a data directory and of any damage found.",
  details:
    "DIR can be an etcdlike or an etcd data directory, and is not modified. In a store of etcdlike, it checks every page and record, the free list and the key index. Exits with 1 if anything is damaged.",
  wordCount: [1, 1],
  flags: {
    "wal-dir": walDirFlag,
    "result-file": { value: "FILE", help: "write the last index and term of the Raft log to FILE, as JSON" },
  },
  exitCodes: etcdutlExitCodes,
  async run({ given, words: [dataDir = ""] }) {
    const [resultFile, walDir] = [given.value("result-file"), given.value("wal-dir")];
    if (resultFile !== undefined)
      writeFileSync(resultFile, `${plainText(JSON.stringify(endOfLog(dataDir, walDir)))}\n`);
    const inspection = inspectDataDir(dataDir, walDir);
    const stdout = `${JSON.stringify(inspection, null, 2)}\n`;
    return { exitCode: inspection.problems.length > 0 ? 1 : 0, stdout, stderr: "" };
  },
};

export const exportCommand: Command = {
  synopsis: "--data-dir DIR --out DIR [flags]",
  summary: "Creates an etcd data directory from which etcd starts as the same member.",
  details: "Stop the member first. The source data directory is not modified.",
  wordCount: [0, 0],
  flags: {
    "data-dir": dataDirFlag,
    "wal-dir": walDirFlag,
    out: { value: "DIR", help: "data directory to create; it must be empty or not exist" },
  },
  exitCodes: etcdutlExitCodes,
  async run({ given, log }) {
    const [dataDir, out] = [given.required("data-dir"), given.required("out")];
    await exportDataDir({ dataDir, out, walDir: given.value("wal-dir"), log });
    return printed();
  },
};

export const defrag: Command = {
  synopsis: "--data-dir DIR",
  summary: "Defragments the store of a stopped member, which returns its free space to the file system.",
  wordCount: [0, 0],
  flags: { "data-dir": dataDirFlag },
  exitCodes: etcdutlExitCodes,
  async run({ given, log }) {
    await defragmentDataDir(given.required("data-dir"), log);
    return printed();
  },
};
