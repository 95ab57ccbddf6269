import uPlot from "uplot";
import { t } from "../i18n/i18n";
import { value } from "../lib/format";
import { colorName, dash, faint, resolve } from "./colors";
import { nearest, type Axis, type Line, type Trace } from "./data";
import { brief, countable, markNames, powers, seconds, stridesOf } from "./ticks";

/** One thing that is drawn of a line. */
interface Part {
  trace: Trace;
  what: "raw" | "low" | "high" | "line";
}

/** What is drawn, from the back to the front. */
function partsOf(traces: readonly Trace[]): Part[] {
  const all: Part[] = [];
  for (const trace of traces) if (trace.raw) all.push({ trace, what: "raw" });
  for (const trace of traces) if (trace.low) all.push({ trace, what: "high" }, { trace, what: "low" });
  for (const trace of traces) all.push({ trace, what: "line" });
  return all;
}

/** The numbers of a chart in uPlot's form: one list of x for all. */
export function tableOf(traces: readonly Trace[]): uPlot.AlignedData {
  const parts = partsOf(traces);
  if (parts.length === 0) return [[]];
  return uPlot.join(parts.map(({ trace, what }) => {
    const [xs, ys] = what === "raw" ? [trace.raw!.xs, trace.raw!.ys] : [trace.xs, what === "line" ? trace.ys : trace[what]!];
    return [xs, ys] as uPlot.AlignedData;
  }));
}

export interface Style {
  axis: Axis;
  logX: boolean;
  logY: boolean;
  calm: boolean;
  range?: readonly [number, number] | undefined;
  say: (v: number) => string;
  /** The title of the y axis. */
  title: string;
  /** Returns the y range that fits the best lines, or null for the full range. */
  focus: () => [number, number] | null;
}

/** Makes a chart in an element. traces gives the newest ones. */
export function plot(el: HTMLElement, style: Style, traces: () => readonly Trace[]): uPlot {
  const parts = partsOf(traces());
  const [text, line, surface, ...paint] = resolve(el, ["var(--muted)", "var(--line)", "var(--surface)", ...parts.map((p) => colorName(p.trace.line.color))]) as [string, string, string, ...string[]];
  const font = `11px ${getComputedStyle(el).fontFamily}`;
  const off = new Date().getTimezoneOffset() * 60;
  const timed = style.axis === "relative" || style.axis === "wall";
  const axis = { font, stroke: text, grid: { stroke: line, width: 1 }, ticks: { show: false }, gap: 6, labelFont: font, labelSize: 18, labelGap: 0 };
  const letters = Math.floor((el.clientHeight - 50) / 6.2); // of the y axis's title
  const log: uPlot.Axis = { splits: (_u, _i, min, max) => powers(min, max), filter: (_u, marks) => marks };
  const dots = traces().length <= 12;
  return new uPlot({
    width: Math.max(el.clientWidth, 80),
    height: Math.max(el.clientHeight, 60),
    padding: [6, 20, 0, 0], // half of the last label lies beyond the x axis
    legend: { show: false },
    cursor: {
      drag: { x: true, y: false, setScale: false },
      y: false,
      points: { show: (_u, i) => (dots && parts[i - 1]!.what === "line" ? dot(paint[i - 1]!, surface) : false) as unknown as HTMLElement, size: 7 },
      dataIdx: (u, i, at) => around(u.data[i]!, at),
      bind: { dblclick: () => null },
    },
    scales: {
      x: { time: false, distr: style.logX ? 3 : 1, range: (_u, min, max) => [min, max] },
      y: { distr: style.logY ? 3 : 1, range: (u, min, max) => style.focus() ?? heights(u, min, max, style, traces()) },
    },
    axes: [
      {
        ...axis,
        size: style.axis === "wall" ? 38 : 24,
        space: timed ? 76 : 56,
        label: t(`charts.axis.${style.axis}`),
        values: (_u, marks) => {
          const names = markNames(style.axis, marks);
          el.dataset.marks = names.join(" ");
          return names;
        },
        ...(style.logX
          ? { ...log, splits: (_u, _i, min, max) => powers(min, max).filter((m) => timed || Number.isInteger(m) || !countable(min, max)) }
          : { incrs: timed ? seconds : (_u, _i, min, max) => stridesOf(min, max) }),
        ...(style.axis === "wall" && !style.logX ? { splits: (_u: uPlot, _i: number, min: number, max: number, step: number) => marksOf(min - off, max - off, step).map((m) => m + off) } : {}),
      },
      {
        ...axis,
        space: 30,
        label: style.title.length > letters ? `${style.title.slice(0, letters - 1)}…` : style.title,
        ...(style.logY ? log : {}),
        values: (_u, marks) => marks.map((m) => (m === null ? "" : style.say === value ? brief(Number(m.toPrecision(10)), marks) : style.say(m))),
        size: (_u, names) => 14 + 6.2 * Math.max(2, ...(names ?? []).map((n) => n.length)),
      },
    ],
    series: [{}, ...parts.map(({ trace, what }, i): uPlot.Series => {
      const smoothed = !!trace.line.points.smooth;
      return {
        stroke: what === "low" || what === "high" ? "transparent" : paint[i]!,
        width: what === "line" ? 1.5 : 1,
        alpha: strength({ trace, what }, traces().length),
        dash: what === "raw" && smoothed ? [] : dash(trace.line.color),
        points: { show: () => what === "line" && traces().find((x) => x.line.id === trace.line.id)?.xs.length === 1, size: 6, fill: paint[i]! }, // one point makes no line
        spanGaps: false,
      };
    })],
    hooks: {
      draw: [
        (u) => ends(u, traces(), (trace) => paint[parts.findIndex((p) => p.trace.line.id === trace.line.id)] ?? text),
        (u) => Object.assign(u.over.dataset, { low: u.scales.y!.min, high: u.scales.y!.max }),
      ],
    },
    bands: parts.flatMap((p, i) => (p.what === "high" ? [{ series: [i + 1, i + 2] as [number, number], fill: faint(paint[i]!, 0.18) }] : [])),
  }, tableOf(traces()), el);
}

/** Marks where lines have diverged. */
function ends(u: uPlot, traces: readonly Trace[], color: (t: Trace) => string): void {
  const { left, top, width, height } = u.bbox;
  for (const t of traces) {
    const x = t.diverged === undefined ? NaN : u.valToPos(t.diverged, "x", true);
    if (!(x >= left && x <= left + width)) continue;
    u.ctx.save();
    u.ctx.strokeStyle = u.ctx.fillStyle = color(t);
    u.ctx.setLineDash([4 * devicePixelRatio, 3 * devicePixelRatio]);
    u.ctx.beginPath();
    u.ctx.moveTo(x, top);
    u.ctx.lineTo(x, top + height);
    u.ctx.stroke();
    u.ctx.textAlign = x > left + width - 40 * devicePixelRatio ? "right" : "left";
    u.ctx.font = `${11 * devicePixelRatio}px ${getComputedStyle(u.root).fontFamily}`;
    u.ctx.fillText(" NaN ", x, top + 12 * devicePixelRatio);
    u.ctx.restore();
  }
}

function strength({ trace, what }: Part, lines: number): number {
  return what === "raw" && trace.line.points.smooth ? (lines > 4 ? 0.14 : 0.28) : 1;
}

function dot(fill: string, around: string): HTMLElement {
  const el = document.createElement("div");
  Object.assign(el.style, { width: "7px", height: "7px", marginLeft: "-3.5px", marginTop: "-3.5px", background: fill, outline: `1px solid ${around}` });
  return el;
}

function marksOf(min: number, max: number, step: number): number[] {
  const marks: number[] = [];
  for (let m = Math.ceil(min / step) * step; m <= max; m += step) marks.push(m);
  return marks;
}

/** The place next to at where a line has a value: lines share their list of x, and each has gaps where only others have points. */
function around(ys: ArrayLike<number | null | undefined>, at: number): number {
  for (let d = 0; d < ys.length; d++) {
    if (ys[at - d] != null) return at - d;
    if (ys[at + d] != null) return at + d;
  }
  return at;
}

/** The ends of the y axis for what is shown. */
function heights(u: uPlot, min: number | null, max: number | null, style: Style, traces: readonly Trace[]): [number, number] {
  if (min === null || max === null || !Number.isFinite(min) || !Number.isFinite(max)) return style.logY ? [0.1, 1] : [0, 1];
  if (style.calm) {
    const from = u.scales.x!.min ?? -Infinity;
    const to = u.scales.x!.max ?? Infinity;
    const seen = traces.flatMap((t) => (t.raw ?? t).ys.filter((y, i) => y !== null && (t.raw ?? t).xs[i]! >= from && (t.raw ?? t).xs[i]! <= to) as number[]).sort((a, b) => a - b);
    if (seen.length > 20) [min, max] = [seen[Math.floor(seen.length * 0.01)]!, seen[Math.ceil(seen.length * 0.99) - 1]!];
  }
  if (style.range) [min, max] = [Math.min(min, style.range[0]), Math.max(max, style.range[1])];
  if (style.logY) return min === max ? [min / 2, max * 2] : [min / (max / min) ** 0.05, max * (max / min) ** 0.05];
  if (min === max) return [min - (Math.abs(min) * 0.1 || 1), max + (Math.abs(max) * 0.1 || 1)];
  const room = style.range ? 0 : (max - min) * 0.06;
  return [min - room, max + room];
}

/** Lets one line stand out, or none. */
export function emphasize(u: uPlot, traces: readonly Trace[], lit: Line["id"] | null): void {
  const known = lit !== null && traces.some((t) => t.line.id === lit);
  partsOf(traces).forEach((p, i) => {
    const s = u.series[i + 1];
    if (!s) return;
    const on = known && p.trace.line.id === lit;
    s.alpha = strength(p, traces.length) * (known && !on ? 0.16 : 1);
    if (p.what === "line") s.width = on ? 2.5 : 1.5;
  });
  u.redraw(false, false);
}

/** The line that passes near a place of the plot, in pixels of it. */
export function lineNear(u: uPlot, traces: readonly Trace[], left: number, top: number): Line["id"] | null {
  const x = u.posToVal(left, "x");
  let found: Line["id"] | null = null;
  let least = 28;
  for (const t of traces) {
    const y = t.ys[nearest(t.xs, x)];
    if (y == null || x < t.xs[0]! || x > t.xs.at(-1)!) continue;
    const far = Math.abs(u.valToPos(y, "y") - top);
    if (far < least) [least, found] = [far, t.line.id];
  }
  return found;
}
