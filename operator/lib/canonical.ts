/** Returns JSON with sorted keys, so that field order does not matter. This is a hot path: every reconcile calls it. */
export function canonical(value: unknown): string {
  if (typeof value === "string") return quoted(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "null";
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  let text = "";
  const object = value as Readonly<Record<string, unknown>>;
  for (const key of Object.keys(object).sort()) {
    const part = object[key];
    if (part === undefined) continue;
    text += `${text === "" ? "" : ","}${quoted(key)}:${canonical(part)}`;
  }
  return `{${text}}`;
}

/** Most strings need no escapes, and testing for that is cheaper than a call of JSON.stringify. */
function quoted(text: string): string {
  return /^[ !#-[\]-~]*$/.test(text) ? `"${text}"` : JSON.stringify(text);
}
