// Schemas of the fields that many custom resources share: names, references, counters, labels and annotations.
import { integer, map, object, optional, type Rule, string } from "./schema.ts";

export const shortString = (description: string) => string({ description, maxLength: 253 });

export const nonEmptyName = (description: string) => string({ description, minLength: 1, maxLength: 253 });

export const int64 = (description: string) => integer({ description, minimum: 0, format: "int64" });

export const observedGeneration = optional(int64("The metadata.generation that this status is based on."));

export const secretRef = (description: string) =>
  object({ name: nonEmptyName("Name of the Secret.") }, { description });

export const clusterRefWith = (description: string) =>
  object({ name: nonEmptyName("Name of the EtcdLikeCluster.") }, { description });

export const stringMap = (description: string, rules?: readonly Rule[]) =>
  map(string({ description: "Value of the label or annotation.", maxLength: 4096 }), {
    description,
    maxProperties: 64,
    ...(rules === undefined ? {} : { rules }),
  });

export const dnsLabel = (description: string) =>
  string({ description, maxLength: 63, pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$" });
