// `--auto-tls` and `--peer-auto-tls`: the member generates a key pair once, and keeps it in its data directory.

import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createSelfSigned } from "../../common/pki/issuer.ts";
import type { Logger } from "../../lib/log.ts";

export interface SelfSignedFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

export async function selfSignedFiles(
  dir: string,
  hosts: readonly string[],
  validityYears: number,
  log: Logger,
): Promise<SelfSignedFiles> {
  const files = { certFile: `${dir}/cert.pem`, keyFile: `${dir}/key.pem` };
  if (existsSync(files.certFile) && existsSync(files.keyFile)) return files;
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const { certPem, keyPem } = await createSelfSigned(hosts, validityYears);
  // An existing file would keep its mode.
  rmSync(files.keyFile, { force: true });
  writeFileSync(files.keyFile, keyPem, { mode: 0o600, flag: "wx" });
  writeFileSync(files.certFile, certPem, { mode: 0o600 });
  log.warn("automatically generate certificates", { "cert-file": files.certFile, hosts });
  return files;
}
