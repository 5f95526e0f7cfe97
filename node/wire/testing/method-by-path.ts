import { type Method, methods } from "../services.ts";

export const methodByPath: ReadonlyMap<string, Method> = new Map(
  methods.map((method) => [method.path, method]),
);
