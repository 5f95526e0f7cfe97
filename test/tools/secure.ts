// Gives a test member an additional client listener with TLS, and a newly generated certificate.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import type { Member } from "./member.ts";
import { freePorts } from "./ports.ts";

export interface SecureListener {
  readonly ports: Member["ports"];
  /** Flags that make the member listen in plaintext on its client port, and with TLS on `url`. */
  readonly flags: readonly string[];
  readonly url: string;
  readonly port: number;
  /** Removes the certificate. */
  remove(): Promise<void>;
}

export async function secureListener(): Promise<SecureListener> {
  const directory = await mkdtemp(join(tmpdir(), "secure-test-"));
  const testCa = await TestCa.create(directory);
  const pair = await testCa.issue({ name: "server", hosts: ["127.0.0.1", "localhost"] });
  const ports = await freePorts();
  const { client: port } = await freePorts();
  const plainUrl = `http://127.0.0.1:${ports.client}`;
  const url = `https://127.0.0.1:${port}`;
  return {
    ports,
    flags: [
      ...["--listen-client-urls", `${plainUrl},${url}`, "--advertise-client-urls", plainUrl],
      ...["--cert-file", pair.certFile, "--key-file", pair.keyFile],
    ],
    url,
    port,
    remove: () => rm(directory, { recursive: true, force: true }),
  };
}
