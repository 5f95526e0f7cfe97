// The parts that the schemas of the stored JSON records share: a snapshot's manifest, and the records of an archive.

import * as v from "valibot";

export const integer = v.pipe(v.number(), v.safeInteger());

export const textMatching = (pattern: RegExp) => v.pipe(v.string(), v.regex(pattern));

export const listOf = <Item extends v.GenericSchema>(item: Item) => v.pipe(v.array(item), v.readonly());

/** A whole record. It drops unknown fields, which later releases may add. */
export const recordOf = <Entries extends v.ObjectEntries>(entries: Entries) =>
  v.pipe(v.object(entries), v.readonly());

/** An object in a record. It keeps unknown fields, because writers copy it into new records. Its type omits them. */
export const partOf = <Entries extends v.ObjectEntries>(entries: Entries) =>
  v.pipe(v.looseObject(entries) as unknown as v.ObjectSchema<Entries, undefined>, v.readonly());

/** Returns the record. For an invalid one, throws the error that `errorOf` creates from a text like "has an invalid id: 7". */
export function parseRecord<Schema extends v.GenericSchema>(
  schema: Schema,
  fields: object,
  errorOf: (problem: string) => Error,
): v.InferOutput<Schema> {
  const result = v.safeParse(schema, fields, { abortEarly: true });
  if (result.success) return result.output;
  const [field] = result.issues[0].path ?? [];
  throw errorOf(`has an invalid ${field?.key}: ${valueText(field?.value)}`);
}

/** Shows a field's value in an error message. */
export function valueText(value: unknown): string {
  return String(JSON.stringify(value)).slice(0, 100);
}
