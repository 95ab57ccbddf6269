import type { Ranking, ResultRow, ResultTable } from "../../api.gen";
import { arrange, driven } from "../../charts/order";
import { t } from "../../i18n/i18n";
import { value } from "../../lib/format";

/** A config value or a metric value. */
export type Cell = number | string | null;

/** An attribute that distinguishes runs: a config key, or a metric's last or extreme value. */
export interface Trait {
  /** "lr" for a key, "last:val_acc", "min:loss" or "max:val_acc" for a metric. */
  id: string;
  name: string;
  of: (e: ResultRow) => Cell;
  metric: boolean;
  /** For a key: setting, seed or label. */
  role?: string;
}

/** A config value as the user wrote it. */
export function word(v: unknown): string {
  return typeof v === "string" ? v : JSON.stringify(v) ?? "";
}

/**
 * Formats a config value for display. Values sampled by a search have too many digits and are
 * rounded.
 */
export function setting(v: unknown): string {
  if (typeof v !== "number" || Number.isInteger(v)) return word(v);
  const short = Number(v.toPrecision(5)) === v ? v : Number(v.toPrecision(3));
  return Math.abs(short) < 1e-4 ? short.toExponential() : String(short);
}

/** Formats a cell for display: a measured value with a few digits, a setting as it was written. */
export function show(c: Cell, measured: boolean): string {
  return c === null ? "" : typeof c === "number" && measured ? value(c) : setting(c);
}

/** The keys in which runs differ, as traits. */
export function keyTraits(results: ResultTable | null): Trait[] {
  return (results?.keys ?? []).map(({ key, role }) => ({
    id: key,
    name: key,
    metric: false,
    role,
    of: (e) => {
      const v = Object.hasOwn(e.settings, key) ? (e.settings as Record<string, unknown>)[key] : null;
      return v === undefined || v === null ? null : typeof v === "number" ? v : word(v);
    },
  }));
}

/** The id of the trait by which runs are ranked, or "" without a ranking. */
export const goalOf = (r: Ranking | null | undefined) => (r ? `${r.goal}:${r.metric}` : "");

const extremes = ["last", "min", "max"] as const;

/** The metrics in the runs' summaries, as traits. */
export function metricTraits(results: ResultTable | null): Trait[] {
  const names = new Set(results?.ranking ? [results.ranking.metric] : []);
  for (const e of results?.runs ?? []) for (const name in e.metrics) names.add(name);
  return [...names].sort().flatMap((name) => extremes.map((how): Trait => ({
    id: `${how}:${name}`,
    name: how === "last" ? name : t(`projects.${how}`, { name }),
    metric: true,
    of: `${how}:${name}` === goalOf(results?.ranking) ? (e) => e.value : (e) => e.metrics?.[name]?.[how] ?? null,
  })));
}

/** The last values of the result metrics other than the ranking metric, in chart order. */
export function otherResults(traits: readonly Trait[], r: Ranking | null | undefined): Trait[] {
  const byName = new Map(traits.filter((x) => x.id.startsWith("last:")).map((x) => [x.name, x]));
  const names = arrange([...byName.keys()], r?.metric ?? "", [], () => true).flatMap((s) => s.panels.flatMap((panel) => panel.keys));
  return names.filter((name) => !driven(name) && name !== r?.metric).map((name) => byName.get(name)!);
}

/** The keys that get a column: up to `most`, preferring those with the largest effect. */
export function mainKeys(results: ResultTable | null, keys: readonly Trait[], most: number): Trait[] {
  const effects = (results?.analysis?.effects ?? []).map((e) => e.key);
  const place = (x: Trait) => (effects.includes(x.id) ? effects.indexOf(x.id) : effects.length);
  const chosen = keys.filter((x) => x.role !== "label").sort((a, b) => place(a) - place(b)).slice(0, most);
  return keys.filter((x) => chosen.includes(x));
}

/** A run's chart label: its ID and its distinguishing settings. */
export function label(e: ResultRow, keys: readonly Trait[]): string {
  const own = keys.map((k) => [k.name.split(".").at(-1), show(k.of(e), false)] as const).filter(([, v]) => v && v.length < 24).slice(0, 4);
  return [`#${e.id}`, ...(own.length > 0 ? own.map(([k, v]) => `${k}=${v}`) : [e.name])].join(" ");
}

const collator = new Intl.Collator("en", { numeric: true });

/**
 * Compares cells: numbers numerically, strings alphabetically, and missing values last in either
 * direction.
 */
export function order(a: Cell, b: Cell, down: boolean): number {
  if (a === null || b === null) return Number(a === null) - Number(b === null);
  const n = typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b));
  return down ? -n : n;
}

/**
 * Sorts by a trait or a fixed column; a "-" prefix means descending. The sort is stable, so ties
 * stay best first.
 */
export function sortRows(rows: readonly ResultRow[], traits: readonly Trait[], sort: string): ResultRow[] {
  const id = sort.replace(/^-/, "");
  const of = traits.find((x) => x.id === id)?.of ?? ((e: ResultRow): Cell => (id === "name" ? e.name : id === "status" ? e.status : e.id));
  return rows.map((e) => ({ e, by: of(e) })).sort((a, b) => order(a.by, b.by, sort.startsWith("-"))).map(({ e }) => e);
}

/**
 * The sort order after a click on a column header: best or newest first, and reversed on the next
 * click.
 */
export function nextSort(now: string, id: string, r: Ranking | null | undefined): string {
  if (now.replace(/^-/, "") === id) return now === id ? `-${id}` : id;
  const [how, name = ""] = id.split(/:(.*)/);
  const lowIsGood = name === r?.metric ? r.goal === "min" : /loss|err|mse|mae|ppl|perplexity|fid|wer|cer/i.test(name);
  return id === "id" || id === "created" || how === "max" || (how === "last" && !lowIsGood) ? `-${id}` : id;
}

/** The count, mean and standard deviation of the numeric cells. */
export function spread(cells: readonly Cell[]): { n: number; mean: number; deviation: number } {
  const all = cells.filter((c): c is number => typeof c === "number" && Number.isFinite(c));
  const mean = all.reduce((sum, v) => sum + v, 0) / all.length;
  return { n: all.length, mean, deviation: all.length > 1 ? Math.sqrt(all.reduce((sum, v) => sum + (v - mean) ** 2, 0) / (all.length - 1)) : 0 };
}

/** Formats a standard deviation to follow a mean. */
export const plusMinus = (deviation: number) => `± ${value(Number(deviation.toPrecision(2)))}`;

/** The width in pixels of a column with these strings, so that no number is truncated. */
export function widthOf(head: string, cells: readonly string[], most = 190): number {
  const long = (text: string) => [...text].reduce((sum, c) => sum + (c > "\u1100" ? 13 : 7.6), 0);
  return Math.ceil(Math.min(most, Math.max(long(head) + 32, ...cells.map((c) => long(c) + 20))));
}
