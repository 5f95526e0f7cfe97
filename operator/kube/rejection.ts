// Recognizes permanent rejections by the API server or an admission policy: the same request gets the same response until someone
// changes something. `reason` is machine-readable, and `message` is the server's own text.
import { ApiError, isStatus } from "./client.ts";

export type RejectionReason = "NameTaken" | (typeof patterns)[number][0] | "Refused";

export interface Rejection {
  readonly reason: RejectionReason;
  readonly message: string;
  /** What a ResourceQuota has said, if the reason is QuotaExceeded. */
  readonly quota?: QuotaVerdict;
}

export type QuotaVerdict =
  /** `requested` is the object's usage after all admission, but only of the resources that it exceeds. */
  | { readonly kind: "Exceeded"; readonly name: string; readonly requested: Readonly<Record<string, string>> }
  | { readonly kind: "NeedsResources"; readonly resources: readonly string[] }
  /** Kubernetes has not counted the usage of a new quota yet. */
  | { readonly kind: "Unknown" };

const patterns = [
  ["NamespaceTerminating", /because it is being terminated/],
  ["QuotaExceeded", /exceeded quota|failed quota|insufficient quota|status unknown for quota/],
  ["LimitRange", /(maximum|minimum) \S+ (usage|limit)|limit to request ratio/i],
  [
    "SecurityPolicy",
    /violates PodSecurity|unable to validate against any (pod security policy|security context)/,
  ],
  ["PriorityClassNotFound", /no PriorityClass with name/],
  ["WebhookRefused", /admission webhook|failed calling webhook/],
  ["PolicyRefused", /ValidatingAdmissionPolicy/],
  ["NotAllowed", /cannot (get|list|create|update|patch|delete) resource/],
] as const;

/** Returns undefined for errors that may be transient, such as an unreachable or busy server, or a conflict. */
export function rejectionOf(error: unknown): Rejection | undefined {
  if (!(error instanceof ApiError)) return undefined;
  const { message, reason } = error;
  if (reason === "NameTaken") return { reason, message };
  const known = knownRejectionOf(message);
  if (known !== undefined) return known;
  // The API server responds with 504 after 34 s if its admission webhooks, which it calls in sequence, take longer.
  const isRejected = isStatus(error, 400, 403, 422, 504) || mistypedField.test(message);
  return isRejected ? { reason: "Refused", message } : undefined;
}

/** The API server responds with 500 to a server-side apply in which a field has the wrong type. */
const mistypedField = /failed to create typed patch object/;

/** Parses a Job's Event about a rejected Pod. The Pod's name is dropped, because it differs in each attempt. */
export function rejectionOfPod(event: string): Rejection {
  const message = event.replace(/^Error creating: /, "").replace(/^pods "[^"]*" is/, "its Pod is");
  return knownRejectionOf(message) ?? { reason: "Refused", message };
}

function knownRejectionOf(message: string): Rejection | undefined {
  const reason = patterns.find(([, pattern]) => pattern.test(message))?.[0];
  const quota = reason === "QuotaExceeded" ? quotaVerdictOf(message) : undefined;
  return reason && { reason, message, ...(quota && { quota }) };
}

function quotaVerdictOf(message: string): QuotaVerdict | undefined {
  const [, name, requested = ""] = /exceeded quota: ([^,\s]+), requested: (\S+), used: /.exec(message) ?? [];
  if (name !== undefined) {
    const pairs = requested.split(",").map((pair) => pair.split("="));
    return { kind: "Exceeded", name, requested: Object.fromEntries(pairs) };
  }
  // For example "must specify limits.cpu for: a,b; limits.memory for: a". Before Kubernetes 1.25, no container is named.
  const [, missing] = /failed quota: \S+ must specify (.+)/.exec(message) ?? [];
  if (missing !== undefined)
    return { kind: "NeedsResources", resources: missing.replace(/ for: [^;]*/g, "").split(/[;,] ?/) };
  return message.includes("status unknown for quota") ? { kind: "Unknown" } : undefined;
}

/** Creates the error for an object that already exists under this name and has a different owner. */
export function nameTaken(kind: string, name: string, owner = "cluster"): ApiError {
  const message = `${kind} ${name} already exists and does not belong to this ${owner}, so it is left unchanged`;
  return new ApiError({ status: 409, reason: "NameTaken", message });
}
