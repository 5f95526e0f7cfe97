// Creates one missing object, without its owners. The functions reject with a Refusal or an ApiError if it is not created.

import { setTimeout as sleep } from "node:timers/promises";
import { ApiError, isStatus } from "../../../common/kube/client.ts";
import { jsonBytes, withoutFields } from "../../kubernetes/edit.ts";
import { parseExact } from "../../kubernetes/exact-json.ts";
import { fieldAt, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import { paths } from "./kinds.ts";
import { newObjectOf, takenAddressOf } from "./new-object.ts";
import { isDefaultAccount } from "./summary.ts";
import { reserveVolume } from "./volumes.ts";
import { Refusal, type Write, writeIf } from "./writing.ts";

const createdMeanwhile = "it was created by someone else during the undo";
const addressesMax = 100;
const crdTimeoutMs = 60_000;

/** Resolves to a remark if the new object differs from the old one. */
export async function create(write: Write): Promise<string | undefined> {
  const { pair, value, ref, api } = write;
  const body = newObjectOf(pair.id, value, ref.apiVersion);
  try {
    if (pair.id.path === paths.service) return await createService(write, body);
    await reserveVolume(pair, api);
    if (write.needsStatus) await createWithStatus(write, body);
    else await api.create(ref, body);
    if (pair.id.path === paths.crd) await untilServed(write, objectOf(body));
  } catch (error) {
    if (!isStatus(error, 409)) throw error;
    await fillDefaultAccount(write, objectOf(body));
  }
  return undefined;
}

async function createService({ api, ref }: Write, first: Uint8Array): Promise<string | undefined> {
  const lost: string[] = [];
  for (let body = first; ;) {
    try {
      await api.create(ref, body);
      return lost.length === 0
        ? undefined
        : `another Service has its ${lost.join(" and its ")}, so it has got a new one`;
    } catch (error) {
      const taken = error instanceof ApiError ? takenAddressOf(error.message) : undefined;
      if (taken === undefined || lost.push(taken.text) > addressesMax) throw error;
      body = withoutFields(body, taken.fields);
    }
  }
}

/**
 * The API drops the status of a new object, and its controller would act before a second request. So the server validates the
 * object in a dry run, and its result is stored with the old status. kube-apiserver reads JSON for every kind.
 */
async function createWithStatus(write: Write, body: Uint8Array): Promise<void> {
  const { api, ref, value } = write;
  const admitted = await api.create(ref, body, { isDryRun: true });
  // Every observedGeneration in the status is then behind, so nobody takes that status for current.
  const generation = Number(fieldAt(objectOf(value), "metadata", "generation") ?? 0) + 1;
  const metadata = { ...admitted.metadata, resourceVersion: undefined, generation };
  const status = fieldAt(objectOf(value, parseExact), "status");
  const revision = await writeIf(write, 0, jsonBytes({ ...admitted, metadata, status }));
  if (revision === undefined) throw new Refusal(createdMeanwhile);
  // One value that kube-apiserver cannot read would break every list of this kind.
  const isReadable = await api.get(ref).then(Boolean, (error: unknown) => !isStatus(error, 500));
  if (!isReadable && (await writeIf(write, revision)) !== undefined)
    throw new Refusal(
      "it needs its status, and kube-apiserver does not read it without encryption, or from this etcd",
    );
}

/** Kubernetes creates the default ServiceAccount as soon as the namespace exists. */
async function fillDefaultAccount({ api, ref, pair }: Write, old: object | undefined): Promise<void> {
  await api.update(ref, async (current) => {
    if (pair.old?.summary?.isDefaultAccount) return;
    if (current === undefined || !isDefaultAccount(pair.id, current)) throw new Refusal(createdMeanwhile);
    const metadata = {
      ...Object(fieldAt(old, "metadata")),
      resourceVersion: current.metadata.resourceVersion,
    };
    await api.patch(ref, { ...old, metadata });
  });
}

async function untilServed({ api }: Write, crd: unknown): Promise<void> {
  const version = listAt(crd, "spec", "versions").find((one) => fieldAt(one, "served") === true);
  if (version === undefined) return;
  const apiVersion = `${textAt(crd, "spec", "group")}/${textAt(version, "name")}`;
  const type = { apiVersion, kind: textAt(crd, "spec", "names", "kind") };
  for (
    const deadlineMs = performance.now() + crdTimeoutMs;
    performance.now() < deadlineMs;
    await sleep(200)
  ) {
    api.forgetDiscovery();
    if (await api.serves(type)) return;
  }
  throw new Error(
    `kube-apiserver does not serve ${type.kind} ${crdTimeoutMs / 1000} s after its CRD was created`,
  );
}
