// Installs the npm package as one user, and runs it as another. Needs root.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { npm, scratch, startAsUser } from "../../install/npm.ts";
import { assertServes, memberFlags, pack } from "../../install/package.ts";

const nobody = "65534";

test("another user can run a global installation", async () => {
  const prefix = await scratch("prefix");
  await npm(prefix, "install", "--global", "--prefix", prefix, (await pack()).path);
  const home = await scratch("home");
  await promisify(execFile)("chown", [nobody, home]);
  const { client, flags } = await memberFlags(join(home, "data"));
  const asNobody = ["setpriv", `--reuid=${nobody}`, `--regid=${nobody}`, "--clear-groups"];
  const member = startAsUser([...asNobody, join(prefix, "bin", "etcdlike"), ...flags], {
    cwd: home,
    env: { HOME: home },
  });
  await assertServes(member, client);
});
