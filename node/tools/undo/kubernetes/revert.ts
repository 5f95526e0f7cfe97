// Reverts an object that exists, with an ordinary update. It keeps its UID, owners, finalizers and status.

import { isDeepStrictEqual } from "node:util";
import { parseExact } from "../../kubernetes/exact-json.ts";
import { objectOf } from "../../kubernetes/stored-object.ts";
import type { ApiObject } from "./api.ts";
import { inVersion } from "./new-object.ts";
import { Refusal, type Write } from "./writing.ts";

const changedMeanwhile = "it has changed since the preview";

/** Returns what `revert` expects to find, or undefined if it would change nothing. Rejects with the server's objection. */
export function previewRevert(write: Write): Promise<object | undefined> {
  const { api, ref } = write;
  return api.update(ref, async (current) => {
    if (current === undefined) throw new Refusal("it was just deleted: run the undo again");
    const result = await api.replace(ref, revertedOf(write, current), { isDryRun: true });
    return isDeepStrictEqual(intentOf(result), intentOf(current)) ? undefined : intentOf(current);
  });
}

export function revert(write: Write, previewed: object | undefined): Promise<undefined> {
  const { api, ref } = write;
  return api.update(ref, async (current) => {
    if (current === undefined || !isDeepStrictEqual(intentOf(current), previewed))
      throw new Refusal(changedMeanwhile);
    await api.replace(ref, revertedOf(write, current));
    return undefined;
  });
}

function revertedOf({ pair, value, ref }: Write, { metadata, status }: ApiObject): object {
  const old = Object(objectOf(inVersion(pair.id, value, ref.apiVersion), parseExact));
  const { labels, annotations } = old.metadata;
  return { ...old, metadata: { ...metadata, labels, annotations }, status };
}

/** Controllers change the rest all the time. */
function intentOf({ metadata: { uid, labels, annotations }, status: _, ...content }: ApiObject): object {
  return { uid, labels, annotations, content };
}
