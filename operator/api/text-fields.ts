// Schemas of short strings, labels and annotations, shared by the parts of the EtcdLikeCluster spec.
import { map, type Rule, string } from "./schema.ts";

export const shortString = (description: string) => string({ description, maxLength: 253 });

export const stringMap = (description: string, rules?: readonly Rule[]) =>
  map(string({ description: "Value of the label or annotation.", maxLength: 4096 }), {
    ...{ description, maxProperties: 64 },
    ...(rules === undefined ? {} : { rules }),
  });

export const dnsLabel = (description: string) =>
  string({ description, maxLength: 63, pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$" });
