// The status fields about binding Secrets. status.binding is defined by the Service Binding specification.
import { shortString } from "./fields.ts";
import { list, object } from "./schema.ts";

export const bindingStatus = object(
  { name: shortString("Name of the Secret.") },
  {
    description:
      "The binding Secret, which holds everything that an application needs to connect, in the " +
      "format of the Service Binding specification.",
  },
);

/** Twice the limit of spec.binding.deliverTo, because a copy that is no longer requested is listed until it is deleted. */
export const deliveriesMax = 64;

export const deliveriesStatus = list(
  object(
    {
      namespace: shortString("Namespace of the copy."),
      name: shortString("Name of the copy."),
      uid: shortString("UID of the copy, by which the operator recognizes it without its labels."),
    },
    { description: "A copy of a binding Secret." },
  ),
  {
    description: "The copies of binding Secrets that the operator has created in other namespaces.",
    maxItems: deliveriesMax,
  },
);
