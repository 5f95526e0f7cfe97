// status.binding of clusters and users, as the Service Binding specification defines it.
import { object, string } from "./schema.ts";

export const bindingStatus = object(
  { name: string({ description: "Name of the Secret.", maxLength: 253 }) },
  {
    description:
      "The binding Secret, which holds everything that an application needs to connect, in the " +
      "format of the Service Binding specification.",
  },
);
