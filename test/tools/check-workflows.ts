// Checks the GitHub workflows with actionlint.
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { toolPath } from "./toolchain.ts";

const { status } = spawnSync(await toolPath("actionlint"), globSync(".github/workflows/*.yml"), {
  stdio: "inherit",
});
process.exitCode = status ?? 1;
