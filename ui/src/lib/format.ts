import { signal } from "@preact/signals";
import { date, language } from "../i18n/i18n";

export { when } from "../i18n/i18n"; // it is there because messages contain times

/** The time now in milliseconds, once a second while somebody looks; what shows an age reads it. */
export const now = signal(Date.now());

/** Lets now go on; called once. */
export function tick(): void {
  setInterval(() => {
    if (!document.hidden) now.value = Date.now();
  }, 1000);
}

const made = new Map<string, Intl.NumberFormat>();

function format(options: Intl.NumberFormatOptions): Intl.NumberFormat {
  const key = language.value + JSON.stringify(options);
  let f = made.get(key);
  if (!f) made.set(key, (f = new Intl.NumberFormat(language.value, options)));
  return f;
}

/** A number with at most this many digits after the point. */
export function number(n: number, digits = 0): string {
  return format({ maximumFractionDigits: digits }).format(n);
}

const exponent = (n: number) => Number(n.toPrecision(3)).toExponential().replace("e+", "e");

/** A measured value, such as a loss: four significant digits, small and large ones with an exponent. */
export function value(n: number | string | null | undefined): string {
  if (typeof n !== "number" || !Number.isFinite(n)) return n == null ? "–" : String(n);
  const size = Math.abs(n);
  if (size !== 0 && (size < 1e-3 || size >= 1e6)) return exponent(n);
  return format({ maximumSignificantDigits: 4 }).format(n);
}

/**
 * Returns the format for a column of measured values. All get the same number of decimals, so that
 * they line up: 0.9300 above 0.8646. Format their standard deviations with it, too.
 */
export function column(values: readonly (number | null | undefined)[]): (n: number | null | undefined) => string {
  const sizes = values.flatMap((n) => (n && Number.isFinite(n) ? [Math.abs(n)] : [])).sort((a, b) => a - b);
  // The median decides, so that one diverged run does not take the digits of the others.
  const usual = sizes[(sizes.length - 1) >> 1] ?? 1;
  const digits = values.every((n) => n == null || Number.isInteger(n)) ? 0 : Math.max(0, 3 - Math.floor(Math.log10(usual)));
  return (n) => {
    if (n == null || !Number.isFinite(n) || usual < 1e-3 || Math.abs(n) >= 1e6) return value(n);
    // A value that would be rounded to zero keeps its own digits.
    return n !== 0 && Math.abs(n) < 0.5 / 10 ** digits ? value(n) : format({ minimumFractionDigits: digits, maximumFractionDigits: digits }).format(n);
  };
}

/** The last value of a metric as lists have it. */
export function latest(v: { last: number | null; diverged?: number | null }): string {
  return v.diverged == null && v.last !== null ? value(v.last) : "NaN";
}

/** A share between 0 and 1 as percent. */
export function percent(share: number): string {
  return format({ style: "percent", maximumFractionDigits: 0 }).format(share);
}

/** Bytes as GiB, MiB or KiB. */
export function bytes(n: number): string {
  for (const [unit, size] of [["TiB", 2 ** 40], ["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10]] as const) {
    if (n >= size) return `${number(n / size, n / size < 100 ? 1 : 0)} ${unit}`;
  }
  return `${number(n)} B`;
}

/** Seconds as hours with one digit, for sums of GPUs. */
export function hours(seconds: number): string {
  return format({ minimumFractionDigits: 1, maximumFractionDigits: 1 }).format(seconds / 3600);
}

/** Seconds as the greatest units that matter, two at most: 1h 10m, 3d 4h, 12s. */
export function duration(seconds: number, most = 2): string {
  let rest = Math.max(0, Math.round(seconds));
  const units = [["day", 86400], ["hour", 3600], ["minute", 60], ["second", 1]] as const;
  const first = Math.max(0, units.findIndex(([, size]) => rest >= size));
  const start = rest < 1 ? 3 : first;
  const parts: string[] = [];
  for (const [unit, size] of units.slice(start, rest < 600 || start < 2 ? start + most : start + 1)) {
    const n = Math.floor(rest / size);
    rest -= n * size;
    if (n > 0 || parts.length === 0) parts.push(format({ style: "unit", unit, unitDisplay: "narrow" }).format(n));
  }
  return parts.join(" ");
}

/** How long ago something was, without words around it; it goes on by itself. */
export function age(at: string | null): string {
  const seconds = at ? (now.value - Date.parse(at)) / 1000 : 0;
  return at ? duration(seconds, seconds < 3600 || seconds > 86400 ? 1 : 2) : "–";
}

/** Formats a time in full, for a tooltip. */
export const exactly = (at: string | number): string => date(new Date(at), { dateStyle: "medium", timeStyle: "long" });
