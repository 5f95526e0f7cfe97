// Installs the package as users do, in temporary directories: from a tarball or a git URL, locally or globally.
//
//   npm run test:install -- [PART...]
import { runSuite } from "../tools/suite.ts";

await runSuite(import.meta.dirname, process.argv.slice(2));
