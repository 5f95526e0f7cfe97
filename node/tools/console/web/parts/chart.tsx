// A line chart of the last minutes. Its legend shows the latest values, or those under the pointer.

import { useEffect, useRef, useState } from "preact/hooks";
import Plot from "uplot";
import type { Sample } from "../../calls.ts";
import { numberText } from "../format.ts";

const height = 190;
const windowSecondsMin = 60;
/** The line colors, which are readable in both the light and the dark theme. */
const colors = ["#4f80f0", "#d9822b"] as const;
const axis = {
  stroke: "#838b9b",
  grid: { stroke: "#838b9b26", width: 1 },
  ticks: { show: false },
  font: "12px system-ui",
};

interface Props {
  readonly samples: readonly Sample[];
  /** The sample fields to draw, with their labels. This prop must not change between renders. */
  readonly lines: readonly (readonly [Exclude<keyof Sample, "timeMs">, string])[];
  readonly unit: string;
}

export function Chart({ samples, lines, unit }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | undefined>(undefined);
  const [hovered, setHovered] = useState<number | undefined>(undefined);
  useEffect(() => {
    const element = box.current as HTMLDivElement;
    const time = (seconds: number) => new Date(1000 * seconds).toLocaleTimeString("en-GB");
    const options: Plot.Options = {
      width: element.clientWidth,
      height,
      legend: { show: false },
      cursor: { y: false, drag: { x: false } },
      hooks: { setCursor: [({ cursor }) => setHovered(cursor.idx ?? undefined)] },
      scales: {
        x: { range: ({ data: [times] }) => timeRange(times[0], times[times.length - 1]) },
        y: { range: (_, __, highest) => [0, 1.15 * (highest || 1)] },
      },
      axes: [
        { ...axis, size: 28, space: 90, values: (_, ticks) => ticks.map(time) },
        { ...axis, size: 52 },
      ],
      series: [
        {},
        ...lines.map((_, i) => ({
          stroke: colors[i] as string,
          fill: `${colors[i]}1a`,
          width: 2,
          points: { size: 3 },
        })),
      ],
    };
    const created = new Plot(options, [[], ...lines.map(() => [])], element);
    plot.current = created;
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, []);
  useEffect(() => {
    const columns = lines.map(([field]) => samples.map((sample) => sample[field]));
    plot.current?.setData([samples.map(({ timeMs }) => timeMs / 1000), ...columns]);
  }, [samples]);
  const sample = samples.at(hovered ?? -1);
  return (
    <div class="chart">
      <div class="legend">
        {lines.map(([field, label], i) => {
          const value = sample?.[field] ?? null;
          return (
            <span key={field}>
              <i style={{ background: colors[i] }} />
              {label} <b>{value === null ? "–" : numberText(value) + unit}</b>
            </span>
          );
        })}
      </div>
      <div ref={box} />
    </div>
  );
}

function timeRange(first = Number.POSITIVE_INFINITY, last = Date.now() / 1000): [number, number] {
  return [Math.min(first, last - windowSecondsMin), last];
}
