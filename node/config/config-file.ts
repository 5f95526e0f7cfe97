// Reads the configuration file into settings by flag name. etcd reads the file as YAML, converts it to JSON, and
// decodes the JSON into a struct. So keys are case-insensitive, and if two keys differ only in case, the last in byte
// order wins.

import { closest } from "../lib/text/closest.ts";
import { type FileKey, type FileKeys, fileKeys, findKey, sectionKeyPaths } from "./file-keys.ts";
import { fileValue, isNull } from "./file-value.ts";
import type { FlagSpec } from "./flag-spec.ts";
import { flagTable } from "./flags.ts";
import { redactName } from "./secrets.ts";
import { ConfigError, type FlagValue, type Notice, type Settings } from "./sources.ts";
import { unknownKeyError } from "./unknown-name.ts";
import { readYaml, type YamlMapping, type YamlValue } from "./yaml/document.ts";
import { YamlError } from "./yaml/encoding.ts";

/** Returns the settings of a configuration file. Throws ConfigError. */
export function readConfigFile(bytes: Uint8Array, notices: Notice[]): Settings {
  const document = parse(bytes);
  if (isNull(document)) return new Map();
  if (document.kind !== "mapping") throw new ConfigError("the configuration file is not a mapping");
  const reader = new FileReader(notices);
  reader.read(document);
  return reader.values;
}

function parse(bytes: Uint8Array): YamlValue {
  try {
    return readYaml(bytes);
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    throw new ConfigError(`the configuration file is not valid YAML: ${error.message}`);
  }
}

class FileReader {
  readonly values = new Map<string, FlagValue>();
  readonly #notices: Notice[];
  /** Maps each flag name to the file key that set it, such as "section.key". */
  readonly #paths = new Map<string, string>();

  constructor(notices: Notice[]) {
    this.#notices = notices;
  }

  read(document: YamlMapping): void {
    for (const [name, value] of inByteOrder(document)) {
      const key = findKey(fileKeys, name);
      if (key !== undefined) this.#readKey(key, value, name);
      else this.#ignoreUnknown(name, isBlank(value) ? undefined : unknownKeyError(name, value));
    }
  }

  #readKey(key: FileKey, value: YamlValue, path: string): void {
    if (key.kind === "flag") this.#set(key.spec, value, path);
    else if (key.kind === "section") this.#readSection(key.keys, value, path);
    else if (isBlank(value)) return;
    else if (key.kind === "name") {
      this.#set(key.spec, { kind: "list", items: [value], isAnchored: false, line: value.line }, path);
    } else {
      throw new ConfigError(`"${path}" has no effect in a configuration file: ${key.instead}`);
    }
  }

  #readSection(keys: FileKeys, section: YamlValue, path: string): void {
    if (isNull(section)) return;
    if (section.kind !== "mapping")
      throw new ConfigError(`invalid ${path}: expected a mapping of keys to values`);
    for (const [name, value] of inByteOrder(section)) {
      const key = findKey(keys, name) ?? flagKey(name);
      if (key !== undefined) this.#readKey(key, value, `${path}.${name}`);
      else this.#ignoreUnknown(`${path}.${name}`, isNull(value) ? undefined : unknownKeyHint(keys, name));
    }
  }

  #ignoreUnknown(path: string, reason: string | undefined): void {
    if (reason !== undefined) {
      throw new ConfigError(`unknown key "${redactName(path)}" in the configuration file: ${reason}`);
    }
    this.#notices.push({
      level: "warn",
      message: "ignored an unknown key in the configuration file",
      fields: { key: redactName(path) },
    });
  }

  #set(spec: FlagSpec, given: YamlValue, path: string): void {
    const value = fileValue(spec, given, path);
    if (value === undefined) return;
    const earlierPath = this.#paths.get(spec.name) ?? path;
    // A key that differs only in case overrides the earlier value. Distinct keys for one flag must agree.
    const isDifferentKey = earlierPath.toLowerCase() !== path.toLowerCase();
    if (isDifferentKey && JSON.stringify(this.values.get(spec.name)) !== JSON.stringify(value)) {
      throw new ConfigError(`"${earlierPath}" and "${path}" are the same setting but have different values`);
    }
    this.#paths.set(spec.name, path);
    this.values.set(spec.name, value);
  }
}

function inByteOrder({ entries }: YamlMapping): readonly (readonly [string, YamlValue])[] {
  return [...entries].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}

/** Accepts a flag's full name as a key inside a section, because many files write "peer-client-cert-auth" there. */
function flagKey(name: string): FileKey | undefined {
  const spec = sectionKeyPaths.has(name) ? flagTable.get(name) : undefined;
  return spec === undefined ? undefined : { kind: "flag", spec };
}

function unknownKeyHint(keys: FileKeys, name: string): string {
  const names = [...keys.keys()];
  const suggestion = closest(name.toLowerCase(), names);
  return suggestion === undefined
    ? `the keys of this section are ${names.join(", ")}`
    : `did you mean "${suggestion}"?`;
}

/** Returns true if a value is null, false, zero or empty, or contains only such values. */
function isBlank(value: YamlValue): boolean {
  if (value.kind === "list") return value.items.every(isBlank);
  if (value.kind === "mapping") return [...value.entries.values()].every(isBlank);
  return value.value === null || value.value === false || value.text === "" || value.text === "0";
}
