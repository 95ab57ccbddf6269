import type { Trace } from "./data";

/** Whether lower or higher values of a metric are better. */
export type Direction = "min" | "max";

/** A fitted range is used only if it is at most this share of the full one. */
const worthwhile = 0.6;

/**
 * Returns a y range that separates the best lines: it contains the second half of the better half of
 * them, and at least four. It extends to the best value of any line or band, which an overfitting
 * run reaches early. It returns null if the full range is nearly as good.
 */
export function focusRange(traces: readonly Trace[], direction: Direction, zoom: readonly [number, number] | null, log: boolean): [number, number] | null {
  const [scale, unscale] = log ? [Math.log, Math.exp] : [Number, Number];
  const visible = (xs: readonly number[], ys: readonly (number | null)[]): number[] =>
    ys.flatMap((y, i) => (y === null || (zoom && (xs[i]! < zoom[0] || xs[i]! > zoom[1])) ? [] : [scale(y)]));
  const lines = traces.map((trace) => ({
    diverged: trace.diverged !== undefined,
    ys: visible(trace.xs, trace.ys),
    band: visible(trace.xs, (direction === "min" ? trace.low : trace.high) ?? []),
  }));
  const sound = lines.filter((line) => !line.diverged && line.ys.length > 0);
  const tails = sound.map(({ ys }) => ys.slice(ys.length >> 1));
  if (tails.length < 2) return null;
  const score = (ys: readonly number[]): number => (direction === "min" ? Math.min(...ys) : -Math.max(...ys));
  const best = tails.toSorted((a, b) => score(a) - score(b)).slice(0, Math.min(12, Math.max(4, Math.ceil(tails.length / 2))));
  const record = extent(sound.flatMap((line) => [line.ys, line.band]))[direction === "min" ? 0 : 1];
  const [low, high] = extent([...best, [record]]);
  const [least, most] = extent(lines.map((line) => line.ys));
  // The worse side gets more room, so that the curves can be seen arriving.
  const [below, above] = direction === "min" ? [0.06, 0.3] : [0.3, 0.06];
  const [from, to] = [low - below * (high - low), high + above * (high - low)];
  return from < to && to - from <= worthwhile * (most - least) ? [unscale(from), unscale(to)] : null;
}

function extent(lists: readonly (readonly number[])[]): [number, number] {
  return [Math.min(...lists.map((ys) => Math.min(...ys))), Math.max(...lists.map((ys) => Math.max(...ys)))];
}
