// Writes node/tools/kubernetes/schema.json, with which the tools decode Kubernetes objects. Run it with
// `node test/tools/kubernetes-schema.ts` after a change of the newest tested Kubernetes release. It needs Go.
//
// Field numbers and types come from the generated.proto files of the API modules, and JSON names from the Go struct tags.

import { globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { downloadModule } from "./go-modules.ts";
import { kubernetesVersions } from "./toolchain.ts";

const version = kubernetesVersions.newest.replace(/^v?1\./, "v0.");
const messages = new Map<string, Record<string, string>>();
const kinds = new Map<string, string>();

const shortName = (name: string): string =>
  name.replace(/^\.?k8s\.io\.(api\.|apimachinery\.pkg\.(apis\.)?)/, "");

for (const module of ["k8s.io/api", "k8s.io/apimachinery"]) {
  const directory = downloadModule(join(import.meta.dirname, "go", "kubernetes-newest"), module);
  for (const file of globSync("**/generated.proto", { cwd: directory }).sort())
    readPackage(join(directory, dirname(file)));
}

function readPackage(directory: string): void {
  const proto = readFileSync(join(directory, "generated.proto"), "utf8").replace(/\/\/.*/g, "");
  const go = globSync("*.go", { cwd: directory, exclude: ["*_test.go", "*.pb.go"] })
    .map((file) => readFileSync(join(directory, file), "utf8"))
    .join("\n")
    .replace(/^\s*\/\/.*/gm, "");
  const packageName = /^package (\S+);/m.exec(proto)?.[1] ?? "";
  const group = /GroupName = "(.*)"/.exec(go)?.[1];
  for (const [, name = "", body = ""] of proto.matchAll(/^message (\w+) \{([^}]*)\}/gm)) {
    const struct = new RegExp(`^type ${name} struct \\{$([\\s\\S]*?)^\\}`, "m").exec(go)?.[1] ?? "";
    const type = shortName(`${packageName}.${name}`);
    messages.set(type, fieldsOf({ body, struct, packageName }));
    const isKind = /^\s*metav1\.TypeMeta /m.test(struct) && /^\s*metav1\.ObjectMeta /m.test(struct);
    if (isKind && group !== undefined && packageName.startsWith("k8s.io.api."))
      kinds.set([group, packageName.split(".").at(-1), name].filter(Boolean).join("/"), type);
  }
}

/** Returns the fields by number, in the notation that node/tools/kubernetes/decode.ts describes. */
function fieldsOf({ body, struct, packageName }: Record<"body" | "struct" | "packageName", string>) {
  const fields: Record<string, string> = {};
  const declared = /^\s*(?:optional |(repeated) |(map)<string, )([\w.]+)>? (\w+) = (\d+);/gm;
  for (const [, repeated, map, type = "", protoName, number = ""] of body.matchAll(declared)) {
    // Some Go tags have a wrong number, so the field's name comes first.
    const named = new RegExp(`^\\s*(${protoName} [^\`\\n]+)\`([^\`]*)\``, "mi");
    const numbered = new RegExp(`^([^\`\\n]+)\`([^\`\\n]*protobuf:"\\w+,${number},[^\`]*)\``, "m");
    const [, declaration = "", tags = ""] = named.exec(struct) ?? numbered.exec(struct) ?? [];
    const [name, ...options] = /json:"([^"]*)"/.exec(tags)?.[1]?.split(",") ?? [protoName];
    const isOmitted = options.includes("omitempty") && !declaration.includes("*");
    const fullType = /^[A-Z]/.test(type) ? `${packageName}.${type}` : type;
    const shape = repeated !== undefined ? "[]" : map !== undefined ? "{}" : isOmitted ? "?" : "";
    fields[number] = `${name}:${shape}${shortName(fullType)}`;
  }
  return fields;
}

const used = new Set(kinds.values());
for (const type of used) {
  for (const field of Object.values(messages.get(type) ?? {})) {
    const inner = field.replace(/^[^:]*:\W*/, "");
    if (messages.has(inner)) used.add(inner);
  }
}
const lines = (entries: Iterable<readonly [string, unknown]>): string =>
  [...entries].map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`).join(",\n");
writeFileSync(
  join(import.meta.dirname, "../../node/tools/kubernetes/schema.json"),
  `{"version":"${version}",\n"kinds":{\n${lines(kinds)}},\n"messages":{\n${lines([...messages].filter(([type]) => used.has(type)))}}}\n`,
);
