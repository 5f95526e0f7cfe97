// Rotates all certificates and their CA while clients write. Every file is replaced in place, and both CAs are trusted
// during the transition. Existing connections stay open, new ones are opened continuously, and no write may fail.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { type IssuedPair, TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { TestClient } from "../../conformance/client.ts";
import type { Member } from "../../tools/member.ts";
import { secureFlags, startSecure } from "./support.ts";

const timeout = 240_000;
const kinds = ["etcdlike", "etcdlike", "etcdlike"] as const;
/** Avoids spurious elections on a busy machine. */
const slowElectionFlags = ["--heartbeat-interval=500", "--election-timeout=5000"];
const writesEachStep = 30;
const pauseMs = 20;

interface Identity {
  readonly trusted: string;
  readonly pair: IssuedPair;
}

function channelOf({ trusted, pair }: Identity): ChannelCredentials {
  const read = (file: string): Buffer => readFileSync(file);
  return credentials.createSsl(read(trusted), read(pair.keyFile), read(pair.certFile));
}

/** Writes to every member over a long-lived connection, and also over a new connection for each write. */
class Load {
  readonly failures: string[] = [];
  #identity: Identity;
  #longLivedCount = 0;
  #freshCount = 0;
  #isStopping = false;
  readonly #writers: Promise<void>[];

  constructor(members: readonly Member[], identity: Identity) {
    this.#identity = identity;
    this.#writers = members.flatMap((member) => [
      this.#writeOnOneConnection(member),
      this.#writeOnNewConnections(member),
    ]);
  }

  /** Sets the identity for new connections. */
  useIdentity(identity: Identity): void {
    this.#identity = identity;
  }

  /** Resolves when more writes have succeeded over both kinds of connection. */
  async waitForWrites(): Promise<void> {
    const [longLived, fresh] = [this.#longLivedCount + writesEachStep, this.#freshCount + writesEachStep];
    const isEnough = (): boolean => this.#longLivedCount >= longLived && this.#freshCount >= fresh;
    await eventually("further writes", async () => isEnough() || this.failures.length > 0, timeout);
    assert.deepEqual(this.failures, []);
  }

  async stop(): Promise<string> {
    this.#isStopping = true;
    await Promise.all(this.#writers);
    return `${this.#longLivedCount} writes over existing connections, ${this.#freshCount} over new ones`;
  }

  async #writeOnOneConnection({ endpoint }: Member): Promise<void> {
    const client = new TestClient(endpoint, timeout, channelOf(this.#identity));
    while (!this.#isStopping) {
      if (await this.#write(client, endpoint)) this.#longLivedCount++;
      await delay(pauseMs);
    }
    client.close();
  }

  async #writeOnNewConnections({ endpoint }: Member): Promise<void> {
    while (!this.#isStopping) {
      const client = new TestClient(endpoint, timeout, channelOf(this.#identity));
      if (await this.#write(client, endpoint)) this.#freshCount++;
      client.close();
      await delay(pauseMs);
    }
  }

  async #write(client: TestClient, endpoint: string): Promise<boolean> {
    const outcome = await client.call("Put", { key: "key", value: endpoint });
    if (!outcome.ok) this.failures.push(`${outcome.code} ${outcome.text}`);
    return outcome.ok;
  }
}

test("all certificates and their CA are rotated under load without a failed write", {
  timeout: 2 * timeout,
}, async (t) => {
  const dir = scratchDir(t);
  const [old, next] = [await TestCa.create(dir, "old"), await TestCa.create(dir, "next")];
  const bundle = join(dir, "trusted.crt");
  const trust = (...cas: readonly TestCa[]): void =>
    writeFileSync(bundle, cas.map(({ caFile }) => readFileSync(caFile, "utf8")).join("\n"));
  const issueServers = (by: TestCa): Promise<readonly IssuedPair[]> =>
    Promise.all(kinds.map((_, i) => by.issue({ name: `server${i}`, hosts: ["127.0.0.1", "localhost"] })));
  trust(old);
  const servers = await issueServers(old);
  const members = await startSecure(t, kinds, (i) => [
    ...secureFlags({ ca: { caFile: bundle }, server: must(servers[i], "each member has a key pair") }),
    ...slowElectionFlags,
  ]);

  const load = new Load(members, { trusted: bundle, pair: await old.issue({ name: "client-old" }) });
  await load.waitForWrites();
  trust(old, next);
  await load.waitForWrites();
  // The key and the certificate are separate files. Until both are replaced, the previous pair stays in use.
  await issueServers(next);
  await load.waitForWrites();
  load.useIdentity({ trusted: bundle, pair: await next.issue({ name: "client-next" }) });
  await load.waitForWrites();
  trust(next);
  await load.waitForWrites();
  t.diagnostic(await load.stop());

  // Peer connections must work with the new certificates too: a restarted member has to reach its peers to become
  // ready.
  for (const member of members) await member.restart();
  const strangerFails = async (): Promise<boolean> => {
    const stranger = { trusted: bundle, pair: await old.issue({ name: "late" }) };
    const client = new TestClient(members[0]?.endpoint ?? "", 3_000, channelOf(stranger));
    const outcome = await client.call("Range", { key: "key" });
    client.close();
    return !outcome.ok;
  };
  assert.ok(await strangerFails(), "the old CA is no longer trusted");
});
