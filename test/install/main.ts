// Installs the package as users do, in temporary directories: from a tarball or a git URL, locally or globally.
//
//   node test/install/main.ts [--except PART]... [PART...]
import { parseArgs } from "node:util";
import { runSuite } from "../tools/suite.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { except: { type: "string", multiple: true, default: [] } },
});
await runSuite(import.meta.dirname, positionals, values.except);
