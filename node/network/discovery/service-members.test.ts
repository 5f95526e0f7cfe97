import assert from "node:assert/strict";
import { test } from "node:test";
import { type Logger, silentLogger } from "../../lib/log.ts";
import { findServiceMembers, type Registry, type RegistryEntry } from "./service-members.ts";

const root = "/_etcd/registry/t";

/** A fake discovery service that records the create revision of each key. */
class Keys implements Registry {
  readonly #keys = new Map<string, RegistryEntry>();
  isReachable = true;

  constructor(size: string | undefined, members: readonly string[] = []) {
    if (size !== undefined) this.set(`${root}/_config/size`, size);
    for (const name of members) this.set(`${root}/members/${name}`, `${name}=http://${name}:2380`);
  }

  set(key: string, value: string): void {
    const createRevision = this.#keys.get(key)?.createRevision ?? this.#keys.size + 1;
    this.#keys.set(key, { key, value, createRevision });
  }

  async get(key: string): Promise<string | undefined> {
    if (!this.isReachable) throw new Error("connection refused");
    return this.#keys.get(key)?.value;
  }

  async list(prefix: string): Promise<readonly RegistryEntry[]> {
    return [...this.#keys.values()].filter(({ key }) => key.startsWith(prefix)).reverse();
  }

  async put(key: string, value: string): Promise<void> {
    this.set(key, value);
  }
}

function join(
  keys: Keys,
  name: string,
  sleep = async (_ms: number) => {},
  log = silentLogger,
): Promise<string> {
  const member = { token: "t", memberId: name, member: `${name}=http://${name}:2380` };
  return findServiceMembers(keys, member, log, sleep);
}

test("a member waits until the expected number of members have registered", async () => {
  const keys = new Keys("3", ["c"]);
  const others = ["a", "z"];
  const found = await join(keys, "b", async () => {
    const name = others.shift();
    assert.ok(name !== undefined, "the member waits although all members have registered");
    keys.set(`${root}/members/${name}`, `${name}=http://${name}:2380`);
  });
  assert.equal(found, "c=http://c:2380,b=http://b:2380,a=http://a:2380");
});

test("a member that is already registered keeps its position", async () => {
  assert.equal(await join(new Keys("2", ["b", "a"]), "a"), "b=http://b:2380,a=http://a:2380");
});

test("joining fails when the cluster is full, or its size key is missing or invalid", async () => {
  const rejection = (text: string) => ({ message: `failed to join discovery cluster (discovery: ${text})` });
  await assert.rejects(join(new Keys("2", ["a", "b"]), "c"), rejection("cluster is full"));
  await assert.rejects(join(new Keys(undefined), "a"), rejection("size key not found"));
  for (const size of ["", "0", "-1", "three", "1.5"]) {
    await assert.rejects(join(new Keys(size), "a"), rejection("size key is bad"));
  }
});

test("a member that loses the race for the last free position is rejected", async () => {
  const keys = new Keys("1");
  const put = keys.put.bind(keys);
  keys.put = async (key, value) => {
    await put(`${root}/members/faster`, "faster=http://f:2380");
    await put(key, value);
  };
  await assert.rejects(join(keys, "a"), /cluster is full/);
});

test("retries an unreachable discovery service with exponential backoff", async () => {
  const keys = new Keys("1");
  keys.isReachable = false;
  const pauses: number[] = [];
  const warnings: string[] = [];
  const log: Logger = { ...silentLogger, warn: (message) => warnings.push(message) };
  const sleep = async (ms: number): Promise<void> => {
    keys.isReachable = pauses.push(ms) === 10;
  };
  assert.equal(await join(keys, "a", sleep, log), "a=http://a:2380");
  assert.deepEqual(
    pauses,
    [2, 4, 8, 16, 32, 64, 128, 256, 256, 256].map((seconds) => 1000 * seconds),
  );
  assert.equal(warnings[0], "retry connecting to discovery service");
});
