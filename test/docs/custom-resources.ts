// Generates the reference of the custom resources from the CRDs that the operator installs.

import { isDeepStrictEqual } from "node:util";
import { must } from "../../node/lib/assert.ts";
import {
  artifactSource,
  destination,
  latestSource,
  packing,
  pointInTime,
} from "../../operator/api/artifact.ts";
import { customResourceDefinitions } from "../../operator/api/crds.ts";
import { group, version } from "../../operator/api/group.ts";
import { code, prose, table } from "./markdown.ts";
import { type Page, page } from "./page.ts";
import { type Field, fieldsOf, type SchemaNode } from "./schema-fields.ts";

const introduction = `This page lists every field of the operator's custom resources. All kinds are namespaced and have the \`apiVersion\`
\`${group}/${version}\`. \`kubectl explain\` shows the same descriptions.`;

const legend = `A field marked *required* must be set whenever its parent is. \`[]\` in a path stands for each item of a list. Embedded
Kubernetes types, such as conditions, tolerations and affinity, are not expanded, and [shared types](#shared-types) are listed once. The
[CRDs](../../crds) also hold the patterns and length limits of strings.`;

const directory: SchemaNode = destination.json;

/** The types that several fields have. An object has such a type if its fields are the same, descriptions included. */
const sharedTypes = Object.entries<SchemaNode>({
  Destination: directory,
  S3Directory: must(directory.properties?.["s3"], "a destination can be a bucket"),
  AzureDirectory: must(directory.properties?.["azure"], "a destination can be a container"),
  GcsDirectory: must(directory.properties?.["gcs"], "a destination can be a bucket of Google's"),
  PvcDirectory: must(directory.properties?.["pvc"], "a destination can be a PVC"),
  Encryption: packing.encryption.optional.json,
  SnapshotFile: artifactSource.json,
  LatestSnapshot: latestSource.json,
  ArchiveSource: pointInTime.archive.optional.json,
});

/** The part of a CRD that is read here. The operator serves one version. */
interface CrdSpec {
  readonly names: { readonly kind: string; readonly plural: string; readonly shortNames: readonly string[] };
  readonly versions: readonly [{ readonly schema: { readonly openAPIV3Schema: SchemaNode } }];
}

interface Kind {
  readonly names: CrdSpec["names"];
  readonly root: SchemaNode;
  readonly spec: readonly Field[];
  readonly status: readonly Field[];
}

export function customResourcesPage(): Page {
  const kinds = customResourceDefinitions().map(({ spec }) => kindOf(spec as unknown as CrdSpec));
  const index = kinds.map(({ names, root }) => [
    `[${names.kind}](#${names.kind.toLowerCase()})`,
    names.shortNames.map(code).join(", "),
    prose(root.description ?? ""),
  ]);
  const types = sharedTypes.map(([name, schema]) => ({ name, fields: fieldsOf(schema, "", linkToType) }));
  const owners = [
    ...kinds.map(({ names, spec, status }) => ({ name: names.kind, fields: [...spec, ...status] })),
    ...types,
  ];
  return page({
    title: "Custom resources",
    source: "the schemas in operator/api",
    blocks: [
      introduction,
      table(["Kind", "Short name", "Description"], index),
      legend,
      ...kinds.flatMap(section),
      "## Shared types",
      ...types.flatMap(({ name, fields }) => [`### ${name}`, specTable(fields)]),
    ],
    items: owners.flatMap((owner) =>
      owner.fields.map(({ name, schema }) => ({
        name: `${owner.name}.${name}`,
        description: schema.description ?? "",
      })),
    ),
  });
}

function kindOf({ names, versions }: CrdSpec): Kind {
  const root = versions[0].schema.openAPIV3Schema;
  const fields = (part: string) => fieldsOf(root.properties?.[part] ?? {}, `${part}.`, linkToType);
  return { names, root, spec: fields("spec"), status: fields("status") };
}

function linkToType({ properties, required }: SchemaNode): string | undefined {
  const [name] =
    sharedTypes.find(([, type]) =>
      isDeepStrictEqual([type.properties, type.required], [properties, required]),
    ) ?? [];
  return name === undefined ? undefined : `[${name}](#${name.toLowerCase()})`;
}

function section({ names: { kind }, root, spec, status }: Kind): readonly string[] {
  const rules = [...rulesOf(root), ...rulesOf(root.properties?.["spec"])].map((rule) => `- ${rule}`);
  const statusRows = status.map(({ name, type, schema }) => [
    code(name),
    type,
    listedValues(schema),
    describe(schema),
  ]);
  return [
    `## ${kind}`,
    prose(root.description ?? ""),
    `### ${kind} spec`,
    specTable(spec),
    ...(rules.length === 0 ? [] : ["The API server also enforces these rules:", rules.join("\n")]),
    `### ${kind} status`,
    table(["Field", "Type", "Values", "Description"], statusRows),
  ];
}

function specTable(fields: readonly Field[]): string {
  const rows = fields.map(({ name, type, isRequired, schema }) => [
    code(name),
    type,
    isRequired ? "*required*" : defaultOf(schema),
    allowedValues(schema),
    describe(schema),
  ]);
  return table(["Field", "Type", "Default", "Allowed values", "Description"], rows);
}

function defaultOf({ default: value }: SchemaNode): string {
  if (value === undefined) return "";
  return code(typeof value === "string" && value !== "" ? value : JSON.stringify(value));
}

function listedValues(schema: SchemaNode): string {
  return ((schema.items ?? schema).enum ?? []).map(code).join(", ");
}

function allowedValues(schema: SchemaNode): string {
  const { minimum, maximum } = schema.items ?? schema;
  if (minimum === undefined) return listedValues(schema);
  return maximum === undefined ? `${minimum} or more` : `${minimum} to ${maximum}`;
}

/** List items that have no fields get no table rows, so their description is appended to the list field's. */
function describe(schema: SchemaNode): string {
  const item = schema.items ?? schema.additionalProperties;
  const rules = [...rulesOf(schema), ...rulesOf(item)];
  return [
    prose(schema.description ?? ""),
    ...(schema.items?.description === undefined || schema.items.properties !== undefined
      ? []
      : [`Each item: ${prose(schema.items.description)}`]),
    ...(rules.length === 0 ? [] : [`Validation: ${rules.join("; ")}.`]),
  ].join("<br>");
}

function rulesOf(schema: SchemaNode | undefined): readonly string[] {
  return [...new Set(schema?.["x-kubernetes-validations"]?.map(({ message }) => prose(message)))];
}
