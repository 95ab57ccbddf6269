import { language, t } from "../i18n/i18n";
import { duration, number, value, when } from "../lib/format";
import type { Axis } from "./data";

/** Distances of marks on an axis of seconds that people can count by. */
export const seconds = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200, 86_400, 172_800, 604_800, 1_209_600, 2_592_000];

/** Round distances between marks, from a thousandth on. */
const strides = Array.from({ length: 19 }, (_, i) => [1, 2, 5].map((n) => Number(`${n}e${i - 3}`))).flat();

/** Whether a range of steps or epochs has enough whole numbers to need no other marks. */
export const countable = (min: number, max: number): boolean => Math.floor(max) > Math.ceil(min);

/** Returns the distances between marks that a range of steps or epochs may have. */
export const stridesOf = (min: number, max: number): number[] => strides.filter((s) => s >= 1 || !countable(min, max));

/** Formats one of the marks of an axis briefly. If any of them needs an exponent, all get one. */
export function brief(n: number, marks: readonly (number | null)[] = [n]): string {
  if (n !== 0 && marks.some((m) => m && (Math.abs(m) < 1e-3 || Math.abs(m) >= 1e6) && Math.abs(m) > 1e-12 * Math.abs(n))) return n.toExponential().replace("e+", "e");
  return value(n);
}

/** The marks of a logarithmic axis: each power of ten, and on a short one 2 and 5 times each as well. */
export function powers(min: number, max: number): number[] {
  const many = Math.log10(max / min);
  const every = Math.ceil(many / 6);
  const marks: number[] = [];
  for (let e = Math.floor(Math.log10(min)); e <= Math.log10(max); e++) {
    if (e % every !== 0) continue;
    for (const m of many > 2.5 ? [1] : many > 0.7 ? [1, 2, 5] : [1, 1.5, 2, 3, 4, 5, 6, 7, 8, 9]) marks.push(Number((m * 10 ** e).toPrecision(3)));
  }
  return marks.filter((m) => m >= min && m <= max);
}

/** Names one place on the x axis, as exactly as it can be asked for. */
export function placeName(axis: Axis, x: number): string {
  switch (axis) {
    case "step": return t("charts.at.step", { n: number(x, 2) });
    case "epoch": return t("charts.at.epoch", { n: number(x, 2) });
    case "relative": return duration(x);
    case "wall": return when(x * 1000, true);
  }
}

/** The marks of the x axis in words. */
export function markNames(axis: Axis, marks: readonly (number | null)[]): string[] {
  const real = marks.filter((m): m is number => m !== null);
  const far = real.length > 1 ? real[1]! - real[0]! : 0;
  let day = "";
  return marks.map((m) => {
    if (m === null) return "";
    if (axis === "relative") return m === 0 ? "0" : duration(m);
    if (axis !== "wall") return Math.abs(m) >= 1e4 ? new Intl.NumberFormat(language.value === "ko" ? "en" : language.value, { notation: "compact", maximumSignificantDigits: 4 }).format(m) : value(m);
    const date = new Date(m * 1000);
    const today = new Intl.DateTimeFormat(language.value, { month: "numeric", day: "numeric" }).format(date);
    const time = new Intl.DateTimeFormat(language.value, { hour: "2-digit", minute: "2-digit", ...(far < 60 ? { second: "2-digit" } : {}), hourCycle: "h23" }).format(date);
    const begins = today !== day;
    day = today;
    return far >= 86_400 ? today : begins ? `${time}\n${today}` : time;
  });
}
