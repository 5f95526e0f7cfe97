// Flattens the OpenAPI schema of a custom resource into a list of fields.

import { condition } from "../../operator/api/conditions.ts";

/** The keywords of a structural schema that the reference shows. */
export interface SchemaNode {
  readonly type?: string;
  readonly format?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly additionalProperties?: SchemaNode;
  readonly items?: SchemaNode;
  readonly "x-kubernetes-int-or-string"?: boolean;
  readonly "x-kubernetes-validations"?: readonly { readonly message: string }[];
}

export interface Field {
  /** The path, such as `spec.permissions[].key`. */
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
  readonly schema: SchemaNode;
}

/** Returns the name of a type whose fields are listed elsewhere, or undefined if they belong below their parent. */
export type TypeNamer = (schema: SchemaNode) => string | undefined;

/** Returns the fields of an object, each followed by its subfields. Named types and Kubernetes' types are not expanded. */
export function fieldsOf(parent: SchemaNode, prefix: string, nameOf: TypeNamer): readonly Field[] {
  return Object.entries(parent.properties ?? {}).flatMap(([key, schema]) => {
    const name = `${prefix}${key}`;
    const isRequired = parent.required?.includes(key) ?? false;
    return [{ name, type: typeOf(schema, nameOf), isRequired, schema }, ...subfieldsOf(schema, name, nameOf)];
  });
}

function subfieldsOf(schema: SchemaNode, path: string, nameOf: TypeNamer): readonly Field[] {
  if (schema === condition.json || nameOf(schema) !== undefined) return [];
  if (schema.items !== undefined) return subfieldsOf(schema.items, `${path}[]`, nameOf);
  if (schema.additionalProperties !== undefined)
    return subfieldsOf(schema.additionalProperties, `${path}.*`, nameOf);
  return fieldsOf(schema, `${path}.`, nameOf);
}

function typeOf(schema: SchemaNode, nameOf: TypeNamer): string {
  if (schema === condition.json) return "Condition";
  if (schema.items !== undefined) return `list of ${typeOf(schema.items, nameOf)}`;
  if (schema.additionalProperties !== undefined)
    return `map of ${typeOf(schema.additionalProperties, nameOf)}`;
  if (schema["x-kubernetes-int-or-string"] === true) return "quantity";
  return nameOf(schema) ?? (schema.format === "date-time" ? "timestamp" : (schema.type ?? "any"));
}
