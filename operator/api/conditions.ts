// A metav1.Condition, with the schema that Kubernetes itself uses for it.
import { int64 } from "./fields.ts";
import { dateTime, type Infer, list, object, oneOf, optional, string } from "./schema.ts";

export const condition = object(
  {
    type: string({
      description: "Type of the condition, in CamelCase.",
      maxLength: 63,
      pattern: "^[A-Z][A-Za-z]*$",
    }),
    status: oneOf(["True", "False", "Unknown"], {
      description: "Status of the condition: True, False or Unknown.",
    }),
    observedGeneration: optional(int64("The metadata.generation that this condition is based on.")),
    lastTransitionTime: dateTime("Time when the status of the condition last changed."),
    reason: string({
      description: "Machine-readable reason for the status, in CamelCase.",
      minLength: 1,
      maxLength: 63,
      pattern: "^[A-Z][A-Za-z]*$",
    }),
    message: string({ description: "Human-readable details about the status.", maxLength: 4096 }),
  },
  { description: "One aspect of the current state of the resource." },
);

export type Condition = Infer<typeof condition>;

export const conditions = list(condition, {
  description: "Current conditions of the resource, at most one of each type.",
  maxItems: 32,
  keys: ["type"],
});
