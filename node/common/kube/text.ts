// Text helpers for the messages and tokens of a Kubernetes client.

/** Lists up to 10 names, and counts the rest. */
export function namesText(names: readonly string[]): string {
  const more = names.length > 10 ? ` and ${names.length - 10} more` : "";
  return names.length === 0 ? "none" : `${names.slice(0, 10).join(", ")}${more}`;
}

/** Returns the fields of a JSON object, such as a structured log line; undefined for other text. */
export function fieldsOf(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return line.startsWith("{") ? JSON.parse(line) : undefined;
  } catch {
    return undefined;
  }
}
