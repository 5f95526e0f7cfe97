// The subset of Kubernetes' strategic merge patch that Pod specs need: lists with a merge key are merged by that key, other lists
// are replaced, and null deletes a field.

type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/** The merge key of each list field. Other lists are replaced as a whole. */
const mergeKeys: Readonly<Record<string, string>> = {
  containers: "name",
  initContainers: "name",
  volumes: "name",
  env: "name",
  volumeMounts: "mountPath",
  volumeDevices: "devicePath",
  imagePullSecrets: "name",
  hostAliases: "ip",
  topologySpreadConstraints: "topologyKey",
};

export function strategicMerge(base: Json | undefined, patch: Json, field = ""): Json {
  if (Array.isArray(patch)) {
    const key = mergeKeys[field];
    return key === undefined || !Array.isArray(base) ? patch : mergedList(base, patch, key);
  }
  if (!isObject(patch)) return patch;
  const merged: { [name: string]: Json } = isObject(base) ? { ...base } : {};
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) delete merged[name];
    else merged[name] = strategicMerge(merged[name], value, name);
  }
  return merged;
}

function mergedList(base: readonly Json[], patch: readonly Json[], key: string): Json {
  const idOf = (item: Json) => (isObject(item) ? item[key] : undefined);
  const added = patch.filter((item) => !base.some((one) => idOf(one) === idOf(item)));
  const kept = base.map((one) => {
    const change = patch.find((item) => idOf(item) === idOf(one));
    return change === undefined ? one : strategicMerge(one, change);
  });
  return [...kept, ...added];
}

function isObject(value: Json | undefined): value is { readonly [key: string]: Json } {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
