// Installs the package as users do, in temporary directories: from a tarball or a git URL, locally or globally.
//
//   node test/install/main.ts [PART...]
import { runSuite } from "../tools/suite.ts";

await runSuite(import.meta.dirname, process.argv.slice(2));
