// Reads the configuration file into settings by flag name. etcd reads the file as YAML, turns that into JSON, and
// decodes the JSON into a struct. So keys match in any letter case; of two keys that differ in case alone, the one that
// is last in byte order counts.

import { closest } from "../lib/text/closest.ts";
import { type FileKey, type FileKeys, fileKeys, findKey, placesInSections } from "./file-keys.ts";
import { fileValue, isNull } from "./file-value.ts";
import type { FlagSpec } from "./flag-spec.ts";
import { flagTable } from "./flags.ts";
import { ConfigError, type FlagValue, type Notice, type Settings } from "./sources.ts";
import { keyObjection } from "./unknown-name.ts";
import { readYaml, YamlError, type YamlMapping, type YamlValue } from "./yaml/document.ts";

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
  /** The key in the file that set each flag. */
  readonly #places = new Map<string, string>();

  constructor(notices: Notice[]) {
    this.#notices = notices;
  }

  read(document: YamlMapping): void {
    for (const [name, value] of inByteOrder(document)) {
      const key = findKey(fileKeys, name);
      if (key !== undefined) this.#readKey(key, value, name);
      else this.#passOver(name, isBlank(value) ? undefined : keyObjection(name, value));
    }
  }

  #readKey(key: FileKey, value: YamlValue, place: string): void {
    if (key.kind === "flag") this.#set(key.spec, value, place);
    else if (key.kind === "section") this.#readSection(key.keys, value, place);
    else if (isBlank(value)) return;
    else if (key.kind === "name") {
      this.#set(key.spec, { kind: "list", items: [value], isAnchored: false }, place);
    } else {
      throw new ConfigError(`"${place}" has no effect in a configuration file: ${key.instead}`);
    }
  }

  #readSection(keys: FileKeys, section: YamlValue, place: string): void {
    if (isNull(section)) return;
    if (section.kind !== "mapping")
      throw new ConfigError(`invalid ${place}: expected a mapping of keys to values`);
    for (const [name, value] of inByteOrder(section)) {
      const key = findKey(keys, name) ?? flagKey(name);
      if (key !== undefined) this.#readKey(key, value, `${place}.${name}`);
      else this.#passOver(`${place}.${name}`, isNull(value) ? undefined : unknownIn(keys, name));
    }
  }

  #passOver(place: string, objection: string | undefined): void {
    if (objection !== undefined) {
      throw new ConfigError(`unknown key "${place}" in the configuration file: ${objection}`);
    }
    this.#notices.push({
      level: "warn",
      message: "ignored an unknown key in the configuration file",
      fields: { key: place },
    });
  }

  #set(spec: FlagSpec, given: YamlValue, place: string): void {
    const value = fileValue(spec, given, place);
    if (value === undefined) return;
    const before = this.#places.get(spec.name) ?? place;
    // The same key in another letter case replaces the value. Two different keys for one setting must agree.
    const isOther = before.toLowerCase() !== place.toLowerCase();
    if (isOther && JSON.stringify(this.values.get(spec.name)) !== JSON.stringify(value)) {
      throw new ConfigError(`"${before}" and "${place}" are the same setting but have different values`);
    }
    this.#places.set(spec.name, place);
    this.values.set(spec.name, value);
  }
}

function inByteOrder({ entries }: YamlMapping): readonly (readonly [string, YamlValue])[] {
  return [...entries].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}

/** Returns the key for a flag's name within a section. Many files write "peer-client-cert-auth" there, for example. */
function flagKey(name: string): FileKey | undefined {
  const spec = placesInSections.has(name) ? flagTable.get(name) : undefined;
  return spec === undefined ? undefined : { kind: "flag", spec };
}

function unknownIn(keys: FileKeys, name: string): string {
  const names = [...keys.keys()];
  const meant = closest(name.toLowerCase(), names);
  return meant === undefined
    ? `the keys of this section are ${names.join(", ")}`
    : `did you mean "${meant}"?`;
}

/** Says whether a value asks for nothing: it is null, false, zero or empty, or it only holds such values. */
function isBlank(value: YamlValue): boolean {
  if (value.kind === "list") return value.items.every(isBlank);
  if (value.kind === "mapping") return [...value.entries.values()].every(isBlank);
  return value.value === null || value.value === false || value.text === "" || value.text === "0";
}
