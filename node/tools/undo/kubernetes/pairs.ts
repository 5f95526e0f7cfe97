// Reads the old and the current version of the objects that an undo may concern.

import type { Span } from "../../../common/etcd-client/key-pages.ts";
import { equalBytes } from "../../../lib/bytes.ts";
import { stringOfBytes } from "../../../lib/text/go-string.ts";
import type { KeyValue } from "../../../wire/rpc.ts";
import { idOfKey, isInNamespace, keyOfObject, type ObjectId } from "../../kubernetes/keys.ts";
import { encryptionKeyOf } from "../../kubernetes/stored-object.ts";
import { inParallel } from "../in-parallel.ts";
import type { KeySource } from "../key-source.ts";
import { type KeyPair, keyPairsOf } from "../undo.ts";
import type { PlanInput } from "../undo-plan.ts";
import { type Plaintext, type PlaintextSources, plaintextOf } from "./plaintext.ts";
import { type Summary, summaryOf } from "./summary.ts";

/** The summaries of this many objects take about 300 MB. */
const objectsMax = 200_000;

/** An object that existed at the target revision, exists now, or both. */
export interface Pair {
  readonly id: ObjectId;
  /** The key without the storage prefix. */
  readonly name: string;
  readonly old: OldVersion | undefined;
  readonly now: Version | undefined;
}

export interface Version {
  readonly modRevision: number;
  readonly isEncrypted: boolean;
  /** Undefined if the value cannot be read, or if it is encrypted and did not have to be read. */
  readonly summary: Summary | undefined;
  readonly problem?: string;
}

export interface OldVersion extends Version {
  /** The position of the readable value in the step file. */
  readonly position: number;
  readonly valueBytes: number;
}

export interface PairSources extends PlaintextSources, PlanInput {
  readonly root: string;
  readonly present: KeySource;
}

export interface Scope {
  readonly spans: readonly Span[];
  /** If set, only this namespace and the objects in it count. Otherwise an object counts only if it has changed, or is named. */
  readonly namespace: string | undefined;
  readonly named: ObjectId | undefined;
  /** Whether objects that are unchanged may still be deleted before the undo has stopped that. */
  readonly isBeingDeleted: boolean;
}

export function nameOf(id: ObjectId): string {
  return stringOfBytes(keyOfObject("", id));
}

/** Returns the pairs in the order of their names. */
export async function readPairs(scope: Scope, sources: PairSources): Promise<readonly Pair[]> {
  const { past, present, onProgress } = sources;
  const pairs: Pair[] = [];
  for (const span of scope.spans) {
    await inParallel(
      keyPairsOf({ past: past.reader.keys(span), present: present.keys(span) }),
      async (versions) => {
        const pair = await pairOf(versions, scope, sources);
        if (pair !== undefined) onProgress(`read ${pairs.push(pair)} objects`);
        if (pairs.length > objectsMax)
          throw new Error(`the undo would have to compare more than ${objectsMax} objects`);
      },
    );
  }
  return pairs.sort(byName);
}

/** Resolves to undefined for a key outside the scope. */
async function pairOf({ old, now }: KeyPair, scope: Scope, sources: PairSources): Promise<Pair | undefined> {
  const { key, value } = (old ?? now) as KeyValue;
  const id = idOfKey(sources.root, key);
  if (id === undefined) return undefined;
  if (
    id.namespace !== undefined &&
    scope.namespace !== undefined &&
    !isInNamespace(id, value, scope.namespace)
  )
    return undefined;
  if (now !== undefined) sources.past.checkHistory?.(now, old);
  const name = nameOf(id);
  if (
    old === undefined ||
    now === undefined ||
    old.modRevision !== now.modRevision ||
    !equalBytes(old.value, now.value)
  )
    return {
      id,
      name,
      old: old && (await oldVersionOf(id, old, sources)),
      now: now && (await versionOf(id, now, sources)),
    };
  const isNeeded = scope.isBeingDeleted || (scope.named !== undefined && nameOf(scope.named) === name);
  if (!isNeeded && scope.namespace === undefined) return undefined;
  const same =
    isNeeded || encryptionKeyOf(value) === undefined ? await oldVersionOf(id, old, sources) : unread(old);
  return { id, name, old: same, now: same };
}

function byName(a: Pair, b: Pair): number {
  return a.name < b.name ? -1 : 1;
}

/** Returns the pairs with the versions that their keys have in `present`. */
export async function rereadPresent(pairs: readonly Pair[], sources: PairSources): Promise<readonly Pair[]> {
  const current: Pair[] = [];
  await inParallel(pairs, async (pair) => {
    const kv = await sources.present.get(keyOfObject(sources.root, pair.id));
    const isSame = kv?.modRevision === pair.now?.modRevision;
    current.push(isSame ? pair : { ...pair, now: kv && (await versionOf(pair.id, kv, sources)) });
  });
  return current.sort(byName);
}

function unread({ modRevision }: KeyValue): OldVersion {
  return {
    modRevision,
    isEncrypted: true,
    summary: undefined,
    problem: "it was deleted during the undo",
    position: 0,
    valueBytes: 0,
  };
}

async function oldVersionOf(id: ObjectId, kv: KeyValue, sources: PairSources): Promise<OldVersion> {
  const { past, file } = sources;
  const revision = past.isClusterHistory ? past.reader.revision : undefined;
  const plaintext = await plaintextOf({ id, kv, revision }, sources);
  const position =
    "value" in plaintext ? file.add({ action: "create", kv: { ...kv, value: plaintext.value } }) : 0;
  const valueBytes = "value" in plaintext ? plaintext.value.length : 0;
  return { ...described(id, kv, plaintext), position, valueBytes };
}

export async function versionOf(id: ObjectId, kv: KeyValue, sources: PairSources): Promise<Version> {
  return described(id, kv, await plaintextOf({ id, kv, revision: sources.present.revision }, sources));
}

function described(id: ObjectId, kv: KeyValue, plaintext: Plaintext): Version {
  const stored = { modRevision: kv.modRevision, isEncrypted: encryptionKeyOf(kv.value) !== undefined };
  return "object" in plaintext
    ? { ...stored, summary: summaryOf(id, plaintext.object) }
    : { ...stored, summary: undefined, ...plaintext };
}
