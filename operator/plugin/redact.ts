// Redacts possible secrets and user data from a report. The report never reads a Secret or a key, so the remaining
// risks are text that users write into other objects, and requests that members quote in their logs. Pure.

import { annotations, group } from "../api/group.ts";
import { fieldsOf } from "./text.ts";

const removed = "[removed]";
/** The containers whose arguments are safe to keep: the operator sets them, and `spec.template.pod` cannot. */
const ownContainers: readonly unknown[] = ["etcdlike", "restore", "agent", "operator"];
/** Fields with arbitrary text that is passed to a program. */
const textFields = ["command", "args", "httpHeaders", "options", "volumeAttributes"];
/** The log fields in which a member records a slow or failed request, including its keys. */
const requestFields = ["request", "request content"];

/** Returns a copy of a Kubernetes object without env values, third-party annotations and sidecar command lines. */
export function redactedObject(value: unknown, parent = ""): unknown {
  if (typeof value === "string") return redactUrls(value);
  if (Array.isArray(value)) return value.map((item) => redactedObject(item, parent));
  if (typeof value !== "object" || value === null) return value;
  const isOwn = "name" in value && ownContainers.includes(value.name);
  const isRemoved = (key: string) => {
    if (/annotations$/i.test(parent)) return !key.startsWith(`${group}/`) || key === annotations.previousPod;
    if (parent === "spec") return key === "permissions";
    return (parent === "env" && key === "value") || (textFields.includes(key) && !(isOwn && key === "args"));
  };
  const entries = Object.entries(value).filter(([key]) => key !== "managedFields");
  return Object.fromEntries(
    entries.map(([key, item]) => [key, isRemoved(key) ? removed : redactedObject(item, key)]),
  );
}

/** Returns a log line without the request that it quotes. */
export function redactedLine(line: string): string {
  const fields = fieldsOf(line);
  // A line that the container runtime has truncated is no longer valid JSON.
  if (fields === undefined) return redactUrls(line.replace(/("request(?: content)?":).*/s, `$1"${removed}"`));
  const redactions = requestFields.filter((name) => name in fields).map((name) => [name, removed]);
  return redactUrls(
    redactions.length === 0 ? line : JSON.stringify({ ...fields, ...Object.fromEntries(redactions) }),
  );
}

/** Removes the user and password from URLs. */
export function redactUrls(text: string): string {
  return text.replace(/:\/\/[^/\s"]+@/g, `://${removed}@`);
}
