// Recognizes requests that the API server, or a policy behind it, refuses for good: the same request gets the same
// answer until somebody changes something. `reason` is for programs, and the server's own text is for people.
import { ApiError, isStatus } from "./client.ts";

export type RejectionReason =
  | "NameTaken"
  | "NamespaceTerminating"
  | "QuotaExceeded"
  | "LimitRange"
  | "SecurityPolicy"
  | "PriorityClassNotFound"
  | "WebhookRefused"
  | "PolicyRefused"
  | "NotAllowed"
  | "Refused";

export interface Rejection {
  readonly reason: RejectionReason;
  readonly message: string;
}

const patterns: readonly (readonly [RejectionReason, RegExp])[] = [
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
];

/**
 * Returns undefined for errors that may well pass by themselves: the server is away or busy, or the object has just
 * changed.
 */
export function rejectionOf(error: unknown): Rejection | undefined {
  if (!(error instanceof ApiError)) return undefined;
  const { message, reason } = error;
  if (reason === "NameTaken") return { reason, message };
  const known = knownReasonOf(message);
  if (known !== undefined) return { reason: known, message };
  // The API server answers 504 after 34 s, however long it would take webhooks that it asks one after the other.
  const isRejected = isStatus(error, 400, 403, 422, 504) || mistypedField.test(message);
  return isRejected ? { reason: "Refused", message } : undefined;
}

/** The API server answers an apply of an object with such a field with status 500. */
const mistypedField = /failed to create typed patch object/;

/** Reads from an event why a Job's Pod was refused. Each attempt has another name for the Pod. */
export function rejectionOfPod(event: string): Rejection {
  const message = event.replace(/^Error creating: /, "").replace(/^pods "[^"]*" is/, "its Pod is");
  return { reason: knownReasonOf(message) ?? "Refused", message };
}

function knownReasonOf(message: string): RejectionReason | undefined {
  return patterns.find(([, pattern]) => pattern.test(message))?.[0];
}

/** Returns the error for a name that another owner's object has. */
export function nameTaken(kind: string, name: string, owner = "cluster"): ApiError {
  const message = `${kind} ${name} already exists and does not belong to this ${owner}, so it is left unchanged`;
  return new ApiError({ status: 409, reason: "NameTaken", message });
}
