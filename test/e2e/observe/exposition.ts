// Reads Prometheus' text format, so that the metrics of two members can be compared.

export interface Series {
  /** The sample name, which differs from the family name for the series of a histogram. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export interface Family {
  readonly type: string;
  readonly series: readonly Series[];
}

export type Exposition = ReadonlyMap<string, Family>;

/** Assumes that every family follows its TYPE line, as Prometheus requires. */
export function parseExposition(text: string): Exposition {
  const families = new Map<string, { readonly type: string; readonly series: Series[] }>();
  let current: Series[] | undefined;
  for (const line of text.split("\n")) {
    const [, name, type] = /^# TYPE (\S+) (\S+)$/.exec(line) ?? [];
    if (name !== undefined && type !== undefined) {
      current = [];
      families.set(name, { type, series: current });
    } else if (line !== "" && !line.startsWith("#")) current?.push(parseSeries(line));
  }
  return families;
}

function parseSeries(line: string): Series {
  const [, name, labels = "", value] = /^([^{\s]+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
  if (name === undefined) throw new Error(`no series: ${line}`);
  const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map((match) => [match[1], match[2]]);
  return { name, labels: Object.fromEntries(pairs), value: Number(value?.replace("Inf", "Infinity")) };
}

export async function scrape(clientUrl: string): Promise<Exposition> {
  const response = await fetch(`${clientUrl}/metrics`);
  if (!response.ok) throw new Error(`/metrics responded with ${response.status}`);
  return parseExposition(await response.text());
}
