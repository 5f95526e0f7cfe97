// Draws the measurements of a soak test as one SVG image, with a small chart for each quantity.
import type { Line, Point } from "./series.ts";

const columns = 3;
const cell = { width: 320, height: 170 };
const plot = { left: 44, top: 28, width: 262, height: 112 };
const headingHeight = 34;
/** Okabe and Ito's palette, which people with a colour vision deficiency can tell apart. */
const colours = ["#0072b2", "#e69f00", "#009e73", "#cc79a7", "#d55e00", "#56b4e9", "#555555"];
const pointsMax = 120;

export function svgOf(heading: string, lines: readonly Line[], minutes: number): string {
  const panels = [...Map.groupBy(lines, (line) => line.panel)];
  const names = [...new Set(lines.map((line) => line.name))];
  const colourOf = ({ name }: Line) => colours[names.indexOf(name) % colours.length] ?? "black";
  const width = columns * cell.width;
  const height = headingHeight + Math.ceil(panels.length / columns) * cell.height;
  const charts = panels.map(([{ title }, own], i) => {
    const [x, y] = [(i % columns) * cell.width, headingHeight + Math.floor(i / columns) * cell.height];
    return `<g transform="translate(${x + plot.left} ${y + plot.top})">\n${chartOf(title, own, minutes, colourOf)}\n</g>`;
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="11">`,
    `<title>${heading}</title>`,
    `<rect width="${width}" height="${height}" fill="white"/>`,
    `<text x="${plot.left}" y="22" font-size="14">${heading}</text>`,
    ...charts,
    "</svg>\n",
  ].join("\n");
}

function chartOf(title: string, lines: readonly Line[], minutes: number, colourOf: (line: Line) => string) {
  const drawn = lines.map((line) => ({ line, points: downsampled(line.points, minutes) }));
  const top = roundedUp(Math.max(...drawn.flatMap(({ points }) => points.map(([, value]) => value))));
  const xOf = (minute: number) => (Math.min(minute / minutes, 1) * plot.width).toFixed(1);
  const yOf = (value: number) => ((1 - value / top) * plot.height).toFixed(1);
  const legend = lines.map((line) => `<tspan fill="${colourOf(line)}"> ${line.name}</tspan>`);
  return [
    `<text y="-8"><tspan font-weight="bold">${title}</tspan>${legend.join("")}</text>`,
    ...[0, top / 2, top].map(
      (value) =>
        `<path d="M0 ${yOf(value)}h${plot.width}" stroke="#ddd"/><text x="-4" y="${yOf(value)}" dy="4" text-anchor="end">${value}</text>`,
    ),
    ...[0, minutes / 2, minutes].map(
      (minute) =>
        `<text x="${xOf(minute)}" y="${plot.height + 14}" text-anchor="middle">${minute}${minute === 0 ? " min" : ""}</text>`,
    ),
    // The first line is drawn last, on top of the others.
    ...drawn.reverse().map(({ line, points }) => {
      const corners = points.map(([minute, value]) => `${xOf(minute)},${yOf(value)}`).join(" ");
      return `<polyline fill="none" stroke="${colourOf(line)}" stroke-width="1.2" points="${corners}"/>`;
    }),
  ].join("\n");
}

/** Downsamples the points to the median of each time interval. */
function downsampled(points: readonly Point[], minutes: number): Point[] {
  const slices = Map.groupBy(points, ([minute]) => Math.floor((minute / minutes) * pointsMax));
  return [...slices.values()].flatMap((slice) => {
    const middle = Math.floor(slice.length / 2);
    return slice.sort((a, b) => a[1] - b[1]).slice(middle, middle + 1);
  });
}

function roundedUp(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return unit * ([1, 2, 3, 4, 6, 8].find((factor) => factor * unit > value) ?? 10);
}
