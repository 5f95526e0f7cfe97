// Converts between JSON and YAML losslessly: numbers keep their digits, and mappings their order and duplicate keys.

import {
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  parseDocument,
  type Scalar,
  type ScalarTag,
  visit,
} from "yaml";

const jsonNumber = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/;

/** Returns an object that JSON.stringify serializes as exactly these digits. */
export const exactNumber = (JSON as unknown as { rawJSON(digits: string): unknown }).rawJSON;

/** Like JSON.parse, but each number is an `exactNumber`. */
export function parseExact(json: string) {
  return JSON.parse(json, (_, value, context?: { source: string }) =>
    typeof value === "number" && context !== undefined ? exactNumber(context.source) : value,
  );
}

/** Returns undefined for invalid YAML. A number that JSON cannot represent, such as 0755 or .inf, becomes a string. */
export function jsonOfYaml(yaml: string): string | undefined {
  const anchors = new Map<string, string>();
  const jsonOf = (node: unknown): string => {
    const json = contentOf(node);
    if (isNode(node) && !isAlias(node) && node.anchor !== undefined) anchors.set(node.anchor, json);
    return json;
  };
  const nameOf = (key: unknown) => jsonOf(key).replace(/^[^"].*/, (other) => JSON.stringify(other));
  const contentOf = (node: unknown): string => {
    if (isAlias(node)) return anchors.get(node.source) ?? JSON.stringify(`*${node.source}`);
    if (isSeq(node)) return `[${node.items.map(jsonOf)}]`;
    if (isMap(node)) return `{${node.items.map(({ key, value }) => `${nameOf(key)}:${jsonOf(value)}`)}}`;
    if (!isScalar(node) || node.value === null) return "null";
    const { value, source = "" } = node;
    if (typeof value === "number" && jsonNumber.test(source)) return source;
    return JSON.stringify(typeof value === "boolean" ? value : source);
  };
  try {
    const document = parseDocument(yaml, { logLevel: "silent", uniqueKeys: false });
    if (document.errors.length > 0) return undefined;
    // This throws if the aliases expand beyond the library's limit.
    document.toJS();
    return jsonOf(document.contents);
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}

const numberAsWritten: ScalarTag = {
  tag: "tag:yaml.org,2002:float",
  default: true,
  test: jsonNumber,
  resolve: Number,
  identify: (value) => typeof value === "number",
  stringify: (node) => (node as Scalar).source ?? "",
};

export function yamlOfJson(json: string, { isKubernetes }: { readonly isKubernetes: boolean }): string {
  const document = parseDocument(json, {
    customTags: (tags) => [numberAsWritten, ...tags],
    uniqueKeys: false,
    version: "1.1",
    logLevel: "silent",
  });
  if (document.errors.length > 0) return json;
  // kubectl also omits managedFields, which are often longer than the rest of the object.
  const managedFields = ["metadata", "managedFields"];
  if (isKubernetes && document.hasIn(managedFields) && document.deleteIn(managedFields))
    document.comment = " metadata.managedFields is shown in the JSON format.";
  visit(document, {
    Collection(_, node) {
      node.flow = false;
    },
    Scalar(_, node) {
      if (typeof node.value === "string") delete node.type;
    },
  });
  return document.toString({ lineWidth: 0, directives: false });
}
