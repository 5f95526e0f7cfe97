// Generates the reference of the custom resources from the CRDs that the operator installs.

import { customResourceDefinitions } from "../../operator/api/crds.ts";
import { group, version } from "../../operator/api/group.ts";
import { code, prose, table } from "./markdown.ts";
import { type Page, page } from "./page.ts";
import { type Field, fieldsOf, type SchemaNode } from "./schema-fields.ts";

const introduction = `This page lists every field of the operator's custom resources. All kinds are namespaced and have the \`apiVersion\`
\`${group}/${version}\`. \`kubectl explain\` shows the same descriptions.`;

const legend = `A field marked *required* must be set whenever its parent is. \`[]\` in a path stands for each item of a list. Embedded
Kubernetes types, such as conditions, tolerations and affinity, are not expanded. The [CRDs](../../crds) also hold the
patterns and length limits of strings.`;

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
  return page({
    title: "Custom resources",
    source: "the schemas in operator/api",
    blocks: [
      introduction,
      table(["Kind", "Short name", "Description"], index),
      legend,
      ...kinds.flatMap(section),
    ],
    items: kinds.flatMap(({ names, spec, status }) =>
      [...spec, ...status].map(({ name, schema }) => ({
        name: `${names.kind}.${name}`,
        description: schema.description ?? "",
      })),
    ),
  });
}

function kindOf({ names, versions }: CrdSpec): Kind {
  const root = versions[0].schema.openAPIV3Schema;
  const fields = (part: string) => fieldsOf(root.properties?.[part] ?? {}, part);
  return { names, root, spec: fields("spec"), status: fields("status") };
}

function section({ names: { kind }, root, spec, status }: Kind): readonly string[] {
  const rules = [...rulesOf(root), ...rulesOf(root.properties?.["spec"])].map((rule) => `- ${rule}`);
  const specRows = spec.map(({ name, type, isRequired, schema }) => [
    code(name),
    type,
    isRequired ? "*required*" : defaultOf(schema),
    allowedValues(schema),
    describe(schema),
  ]);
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
    table(["Field", "Type", "Default", "Allowed values", "Description"], specRows),
    ...(rules.length === 0 ? [] : ["The API server also enforces these rules:", rules.join("\n")]),
    `### ${kind} status`,
    table(["Field", "Type", "Values", "Description"], statusRows),
  ];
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
