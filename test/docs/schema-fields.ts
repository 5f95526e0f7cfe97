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

/** Returns the fields below `parent`, each followed by its subfields. Kubernetes' types are not expanded. */
export function fieldsOf(parent: SchemaNode, path: string): readonly Field[] {
  if (parent === condition.json) return [];
  if (parent.items !== undefined) return fieldsOf(parent.items, `${path}[]`);
  if (parent.additionalProperties !== undefined) return fieldsOf(parent.additionalProperties, `${path}.*`);
  return Object.entries(parent.properties ?? {}).flatMap(([key, schema]) => {
    const name = `${path}.${key}`;
    const isRequired = parent.required?.includes(key) ?? false;
    return [{ name, type: typeOf(schema), isRequired, schema }, ...fieldsOf(schema, name)];
  });
}

function typeOf(schema: SchemaNode): string {
  if (schema === condition.json) return "Condition";
  if (schema.items !== undefined) return `list of ${typeOf(schema.items)}`;
  if (schema.additionalProperties !== undefined) return `map of ${typeOf(schema.additionalProperties)}`;
  if (schema["x-kubernetes-int-or-string"] === true) return "quantity";
  return schema.format === "date-time" ? "timestamp" : (schema.type ?? "any");
}
