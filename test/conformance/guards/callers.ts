// Generates the valid and invalid certificates that callers present.
import { readFileSync, writeFileSync } from "node:fs";
import { type IssuedPair, type IssueOptions, TestCa } from "../../../node/network/tls/testing/test-ca.ts";

export interface Caller {
  readonly name: string;
  /** Undefined if the caller presents no certificate. */
  readonly pair: { readonly cert: Buffer; readonly key: Buffer } | undefined;
}

export interface Certificates {
  readonly server: IssuedPair;
  readonly root: string;
  /** The file of the intermediate CA that issued "below" and "below-alone". */
  readonly below: string;
  /** The paths of the certificate revocation lists. */
  readonly revoked: string;
  readonly revokedBelow: string;
  readonly revokedPem: string;
  readonly callers: readonly Caller[];
  /** The same variants, issued as server certificates for peers. */
  readonly peers: readonly Caller[];
}

const hosts = ["127.0.0.1", "::1", "localhost", "allowed.example"];

/** How each named variant differs from a valid client certificate. */
const kinds: Readonly<Record<string, Partial<IssueOptions>>> = {
  right: {},
  revoked: {},
  "other-name": { commonName: "evil" },
  "two-names": { subject: "CN=evil, CN=good" },
  "two-names-turned": { subject: "CN=good, CN=evil" },
  "name-with-comma": { subject: 'CN="Doe, Jane"' },
  "half-a-name": { commonName: "Doe" },
  "no-name": { subject: "O=x" },
  "other-address": { hosts: ["10.9.9.9"] },
  "other-host": { hosts: ["evil.example", "127.0.0.1"] },
  "no-hosts": { hosts: [] },
  "host-as-name": { commonName: "allowed.example", hosts: [] },
  "host-as-name-with-address": { commonName: "allowed.example", hosts: ["127.0.0.1"] },
  wildcard: { hosts: ["127.0.0.1", "*.example"] },
  "half-a-wildcard": { hosts: ["127.0.0.1", "a*.example"] },
  "for-servers": { usages: ["serverAuth"] },
  "for-mail": { usages: ["emailProtection"] },
  "for-any-use": { usages: ["any"] },
  "for-no-named-use": { usages: [] },
  expired: { isExpired: true },
  early: { isEarly: true },
  "rsa-1024": { rsaBits: 1024 },
  "rsa-2048": { rsaBits: 2048 },
  "sha-1": { hash: "SHA-1" },
};

export async function createCertificates(dir: string): Promise<Certificates> {
  const root = await TestCa.create(dir, "root");
  const stranger = await TestCa.create(dir, "stranger");
  const { issuer: below, serial: belowSerial } = await root.intermediate("below-root");
  const lists = {
    revoked: `${dir}/revoked.crl`,
    revokedBelow: `${dir}/below.crl`,
    revokedPem: `${dir}/pem.crl`,
  };
  const cas = { root, stranger, below };
  const callers = await issueAll(cas, "clientAuth");
  const serial = callers.get("revoked")?.serial ?? "";
  await root.revoke(lists.revoked, [serial], "der");
  await root.revoke(lists.revokedBelow, [belowSerial], "der");
  await root.revoke(lists.revokedPem, [serial]);
  return {
    server: await root.issue({ name: "server", hosts, usages: ["serverAuth", "clientAuth"] }),
    root: root.caFile,
    below: below.caFile,
    ...lists,
    callers: [{ name: "nobody", pair: undefined }, ...read(callers)],
    peers: read(await issueAll(cas, "serverAuth")),
  };
}

interface Cas {
  readonly root: TestCa;
  readonly stranger: TestCa;
  readonly below: TestCa;
}

async function issueAll(
  { root, stranger, below }: Cas,
  usage: "clientAuth" | "serverAuth",
): Promise<ReadonlyMap<string, IssuedPair>> {
  const usual = { commonName: "good", hosts, usages: [usage] } as const;
  const issued = new Map<string, IssuedPair>();
  for (const [name, changes] of Object.entries(kinds)) {
    issued.set(name, await root.issue({ ...usual, ...changes, name: `${usage}-${name}` }));
  }
  issued.set("stranger", await stranger.issue({ ...usual, name: `${usage}-of-stranger` }));
  const ofBelow = await below.issue({ ...usual, name: `${usage}-below` });
  issued.set("below", ofBelow);
  const [own] = readFileSync(ofBelow.certFile, "utf8").split(/(?<=END CERTIFICATE-----)/);
  const certFile = `${ofBelow.certFile}.alone`;
  writeFileSync(certFile, `${own}\n`);
  issued.set("below-alone", { ...ofBelow, certFile });
  return issued;
}

function read(issued: ReadonlyMap<string, IssuedPair>): readonly Caller[] {
  return Array.from(issued, ([name, { certFile, keyFile }]) => ({
    name,
    pair: { cert: readFileSync(certFile), key: readFileSync(keyFile) },
  }));
}
