// status.binding of clusters and users, as the Service Binding specification defines it.
import { shortString } from "./fields.ts";
import { object } from "./schema.ts";

export const bindingStatus = object(
  { name: shortString("Name of the Secret.") },
  {
    description:
      "The binding Secret, which holds everything that an application needs to connect, in the " +
      "format of the Service Binding specification.",
  },
);
