import type { MetricSeries } from "../api.gen";

/** What a line is drawn from: a series as the API gives it, or anything of the same form. Missing values are null. */
export type Points = Pick<MetricSeries, "steps" | "values" | "wall" | "min" | "max" | "smooth"> & Partial<Pick<MetricSeries, "diverged" | "key" | "in_epochs">>;

/** What the x axis counts. */
export type Axis = "step" | "epoch" | "relative" | "wall";

export interface Line {
  /** Stays the same when new data comes. */
  id: number | string;
  name: string;
  /** Place among the colours. */
  color: number;
  points: Points;
  /** Where relative time begins, in seconds since 1970; else at the first point. */
  start?: number | undefined;
  /** The run's own series of epochs, needed for that axis. */
  epochs?: Points | undefined;
  /** min and max are a band around the line, not peaks of it. */
  band?: boolean;
  /** How many runs it stands for, when it is their mean. */
  n?: number;
  /** The lines that it is the mean of. */
  members?: readonly Line[];
  /** The URL of its series, from which an export reads every value. */
  source?: string;
}

/** A line as it is drawn: x only grows, whatever is missing is null. */
export interface Trace {
  line: Line;
  xs: number[];
  ys: (number | null)[];
  /** What was measured, behind a smoothed line. Peaks lie between the xs. */
  raw?: { xs: number[]; ys: (number | null)[] };
  low?: (number | null)[];
  high?: (number | null)[];
  /** Where it diverged: from here on nothing is a number. */
  diverged?: number;
}

export interface Drawn {
  traces: Trace[];
  /** Lines without any time or epochs, which this axis cannot show. */
  unplaced: number;
  /** Points that a logarithmic axis cannot show. */
  hidden: number;
}

type Maybe = readonly (number | null)[] | null | undefined;

/** Gives the epoch at a step: the first step of each epoch is known, between them it grows evenly. */
function epochAt(epochs: Points | undefined): (step: number) => number | null {
  const steps: number[] = [];
  const values: number[] = [];
  (epochs?.values as Maybe)?.forEach((v, i) => {
    const s = epochs!.steps![i]!;
    if (v !== null && v !== values.at(-1) && (steps.length === 0 || s > steps.at(-1)!)) {
      steps.push(s);
      values.push(v);
    }
  });
  return (step) => {
    if (steps.length === 0) return null;
    if (steps.length === 1) return values[0]!;
    const i = Math.max(0, Math.min(nearest(steps, step, "before"), steps.length - 2));
    return values[i]! + ((step - steps[i]!) / (steps[i + 1]! - steps[i]!)) * (values[i + 1]! - values[i]!);
  };
}

/** The index of the value next to x in a list that grows; with "before", of the last one that is not greater. */
export function nearest(xs: ArrayLike<number>, x: number, which: "next" | "before" = "next"): number {
  let low = 0;
  let high = xs.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (xs[middle]! <= x) low = middle;
    else high = middle - 1;
  }
  return which === "next" && low + 1 < xs.length && xs[low + 1]! - x < x - xs[low]! ? low + 1 : low;
}

/** Gives the place on an axis of a line's point by its index; null when it is not known. */
function placer(line: Line, axis: Axis): (i: number) => number | null {
  const steps = (line.points.steps as Maybe) ?? [];
  const wall = line.points.wall as Maybe;
  if (axis === "step") return (i) => steps[i]!;
  if (axis === "epoch") {
    const epoch = epochAt(line.epochs);
    return (i) => epoch(steps[i]!);
  }
  const start = axis === "wall" ? 0 : (line.start ?? wall?.find((w) => w !== null) ?? 0);
  return (i) => (wall?.[i] == null ? null : wall[i]! - start);
}

const inEpochs = (line: Line): boolean => (line.members ? line.members.every(inEpochs) : !!line.points.in_epochs);

/** Returns the axis to name, since the steps of a run that counts only epochs are epochs. */
export const unitOf = (lines: readonly Line[], axis: Axis): Axis => (axis === "step" && lines.length > 0 && lines.every(inEpochs) ? "epoch" : axis);

/** The steps that lie in a part of an axis, with one more at each side. */
export function stepsIn(lines: readonly Line[], axis: Axis, [low, high]: readonly [number, number]): [number, number] {
  if (axis === "step") return [low, high];
  let [from, to] = [Infinity, -Infinity];
  for (const line of lines) {
    const place = placer(line, axis);
    const steps = (line.points.steps as number[] | null) ?? [];
    steps.forEach((s, i) => {
      const x = place(i);
      if (x === null || x < low || x > high) return;
      from = Math.min(from, steps[i - 1] ?? s);
      to = Math.max(to, steps[i + 1] ?? s);
    });
  }
  return [from, to];
}

/** A series of which a part is known more exactly: that part, with the rest around it, so that lines do not end at its sides. */
export function patch(whole: MetricSeries, part: MetricSeries): MetricSeries {
  const outer = whole.steps as number[] | null | undefined;
  const inner = part.steps as number[] | null | undefined;
  if (!outer?.length || !inner?.length || outer.some((s, i) => i > 0 && s <= outer[i - 1]!)) return part;
  const before = outer.findIndex((s) => s >= inner[0]!);
  const after = outer.findIndex((s) => s > inner.at(-1)!);
  const join = (name: "steps" | "values" | "wall" | "min" | "max" | "smooth") => {
    const single = name === "min" || name === "max" ? "values" : name; // a point by itself is its own least and greatest
    const o = whole[name] ?? (part[name] && whole[single]);
    const i = part[name] ?? (whole[name] && part[single]);
    return o && i ? [...o.slice(0, Math.max(before, 0)), ...i, ...(after < 0 ? [] : o.slice(after))] : null;
  };
  return { ...part, steps: join("steps"), values: join("values"), wall: join("wall"), min: join("min"), max: join("max"), smooth: join("smooth") };
}

/**
 * Reports whether a metric was not measured at a point: it has no value there, but has not diverged.
 * Its line continues across such a gap, since a value between two gaps would otherwise be invisible.
 * Telemetry has no key, and its lines break wherever the machine was offline.
 */
function unmeasured(p: Points, i: number): boolean {
  return p.key !== undefined && p.values?.[i] == null && (p.diverged == null || p.steps![i]! < p.diverged);
}

/** Prepares lines for an axis. */
export function draw(lines: readonly Line[], axis: Axis, logX: boolean, logY: boolean): Drawn {
  const out: Drawn = { traces: [], unplaced: 0, hidden: 0 };
  for (const line of lines) {
    const p = line.points;
    const steps = (p.steps as Maybe) ?? [];
    const place = placer(line, axis);
    const y = (v: number | null | undefined): number | null => {
      if (v == null) return null;
      if (!logY || v > 0) return v;
      out.hidden++;
      return null;
    };
    const smooth = p.smooth as Maybe;
    const values = smooth ?? (p.values as Maybe) ?? [];
    // A run that went back to a checkpoint writes steps again: the later values hold, as in the model that came of it.
    const kept: { x: number; i: number }[] = [];
    for (let i = 0; i < steps.length; i++) {
      const x = place(i);
      if (x === null || unmeasured(p, i)) continue;
      if (logX && x <= 0) {
        out.hidden++;
        continue;
      }
      while (kept.length > 0 && kept.at(-1)!.x >= x) kept.pop();
      kept.push({ x, i });
    }
    if (kept.length === 0 && steps.some((_, i) => !unmeasured(p, i))) out.unplaced++;
    if (kept.length === 0) continue;
    const t: Trace = { line, xs: kept.map((k) => k.x), ys: kept.map((k) => y(values[k.i])) };
    const min = p.min as Maybe;
    const max = p.max as Maybe;
    if (line.band && min && max) {
      t.low = kept.map((k) => y(min[k.i]));
      t.high = kept.map((k) => y(max[k.i]));
    } else if (min && max) {
      const raw: Trace["raw"] = { xs: [], ys: [] };
      kept.forEach((k, j) => {
        const before = j > 0 ? kept[j - 1]!.x : k.x;
        if (before < k.x) {
          raw.xs.push((before + k.x) / 2);
          raw.ys.push(y(min[k.i]));
        }
        raw.xs.push(k.x);
        raw.ys.push(y(max[k.i]));
      });
      t.raw = raw;
    } else if (smooth) {
      t.raw = { xs: t.xs, ys: kept.map((k) => y((p.values as Maybe)![k.i])) };
    }
    const end = p.diverged == null ? undefined : kept.find((k) => steps[k.i]! >= p.diverged!);
    if (end) t.diverged = end.x;
    out.traces.push(t);
  }
  return out;
}

/** The value of a line at x, null beyond its ends. */
export function valueAt(t: Trace, x: number): number | null {
  const i = nearest(t.xs, x);
  const span = (t.xs.at(-1)! - t.xs[0]!) / Math.max(1, t.xs.length - 1);
  return x > t.xs.at(-1)! + span || x < t.xs[0]! - span ? null : t.ys[i]!;
}

/** One mean line for each group, with a band of one standard deviation and the number of runs that reach there. */
export function means(groups: readonly { name: string; color: number; lines: readonly Line[] }[]): Line[] {
  return groups.map((g) => {
    const members = g.lines.map(({ points: p }) => {
      const measured = (_: unknown, i: number) => !unmeasured(p, i);
      return { steps: ((p.steps as number[] | null) ?? []).filter(measured), values: (((p.smooth ?? p.values) as Maybe) ?? []).filter(measured) };
    }).filter((m) => m.steps.length > 0);
    const all = [...new Set(members.flatMap((m) => m.steps))].sort((a, b) => a - b);
    const every = Math.ceil(all.length / 500);
    const steps = all.filter((_, i) => i % every === 0 || i === all.length - 1);
    const values: (number | null)[] = [];
    const min: (number | null)[] = [];
    const max: (number | null)[] = [];
    for (const s of steps) {
      const here: number[] = [];
      for (const m of members) {
        if (s < m.steps[0]! || s > m.steps.at(-1)!) continue;
        const i = nearest(m.steps, s, "before");
        const [a, b] = [m.values[i], m.values[i + 1] ?? m.values[i]];
        const share = i + 1 < m.steps.length ? (s - m.steps[i]!) / (m.steps[i + 1]! - m.steps[i]!) : 0;
        if (a != null && b != null) here.push(a + (b - a) * share);
      }
      const mean = here.reduce((sum, v) => sum + v, 0) / here.length;
      const deviation = Math.sqrt(here.reduce((sum, v) => sum + (v - mean) ** 2, 0) / Math.max(1, here.length - 1));
      values.push(here.length > 0 ? mean : null);
      min.push(here.length > 0 ? mean - deviation : null);
      max.push(here.length > 0 ? mean + deviation : null);
    }
    return { id: g.name, name: g.name, color: g.color, n: members.length, members: g.lines, band: true, points: { steps, values: values as number[], min: min as number[], max: max as number[] } };
  });
}
