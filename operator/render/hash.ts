import { createHash } from "node:crypto";
import { canonical } from "../lib/canonical.ts";

/** Returns the value of a template hash annotation. It does not depend on the order of keys. */
export function hashOf(template: unknown): string {
  return createHash("sha256").update(canonical(template)).digest("hex").slice(0, 16);
}
