// A host with a real systemd and without Node, which sees the files of `npm run dist` in /dist.
import type { TestContext } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { Container, type ContainerOptions } from "./container.ts";
import { debianRoot, distDir } from "./inputs.ts";

export async function bootHost(t: TestContext, options: ContainerOptions = {}): Promise<Container> {
  const boot = "mount -t tmpfs -o mode=755 run /run && systemd-machine-id-setup && exec /lib/systemd/systemd";
  const host = await Container.start(
    t,
    { root: await debianRoot() },
    {
      ...options,
      command: ["sh", "-c", boot],
      env: { container: "runc" },
      volumes: { "/dist": distDir },
      hasSystemd: true,
    },
  );
  await eventually("systemd has booted", () =>
    host.exec("systemctl", "is-active", "multi-user.target").catch(() => ""),
  );
  return host;
}

/** Runs a shell script on the host, and returns its output. Rejects at the first command that fails. */
export function script(host: Container, text: string): Promise<string> {
  return host.exec("sh", "-ec", text);
}
