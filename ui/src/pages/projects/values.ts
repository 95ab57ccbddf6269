import type { Ranking, ResultRow, ResultTable } from "../../api.gen";
import { arrange, driven } from "../../charts/order";
import { keyOf, unfolded } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { column, number, value } from "../../lib/format";
import { shownName } from "../../lib/label";
import { stepOf } from "../../parts/result";
import type { Values } from "../../parts/values";

/** A config value or a metric value. */
export type Cell = number | string | null;

/** An attribute that distinguishes runs: a config key, or one of a metric's values. */
export interface Trait {
  /** "lr" for a key; "at:loss", "last:loss", "min:loss" or "max:loss" for a metric. */
  id: string;
  name: string;
  of: (e: ResultRow) => Cell;
  metric: boolean;
  /** For a metric: formats a value with the decimals of its whole column. */
  format?: (value: number) => string;
  /** For a key: setting, seed or label. The step and epoch of the result have the role position. */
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

/** Returns the direction of each metric that has one. The ranking's overrides the one that its name implies. */
export function directions(results: ResultTable | null): Record<string, string> {
  return { ...results?.goals, ...(results?.ranking && { [results.ranking.metric]: results.ranking.goal }) };
}

/** The ways to choose a metric's value. "at" is the step where the goal is best. */
const hows = ["at", "last", "min", "max"] as const;

/** Splits the ID of a metric's trait. It returns null for any other ID. */
export function partsOf(id: string): { how: (typeof hows)[number]; name: string } | null {
  const how = hows.find((h) => id.startsWith(`${h}:`));
  return how ? { how, name: id.slice(how.length + 1) } : null;
}

function metricNames(results: ResultTable | null): string[] {
  const names = new Set(results?.ranking ? [results.ranking.metric] : []);
  for (const e of unfolded(results?.runs ?? [])) for (const name in e.metrics) names.add(name);
  return [...names].sort();
}

/** Whether a run is an evaluation without a best step. Its last values are its result. */
const onlyFinal = (e: ResultRow): boolean => !!e.evaluates && !e.result;

const resultOf = (e: ResultRow, name: string) => (onlyFinal(e) ? e.metrics[name]?.last : e.result?.values[name]);

/** The position of the result row and every value of every metric, as traits. */
export function metricTraits(results: ResultTable | null): Trait[] {
  const r = results?.ranking;
  const at = (e: ResultRow, unit: "epoch" | "step") => e.result && (unit === "step" ? stepOf(e.result) : e.result.epoch);
  const positions = (["epoch", "step"] as const).filter((unit) => unfolded(results?.runs ?? []).some((e) => at(e, unit) != null))
    .map((unit): Trait => ({ id: `best:${unit}`, name: t(`result.${unit}`), metric: true, role: "position", of: (e) => at(e, unit) }));
  return [...positions, ...metricNames(results).flatMap((name) => hows.filter((how) => how !== "at" || (r && name !== r.metric)).map((how): Trait => {
    const of = (e: ResultRow): number | null => (`${how}:${name}` === goalOf(r) ? e.value : how === "at" ? resultOf(e, name) : e.metrics?.[name]?.[how]) ?? null;
    let format: Trait["format"]; // computed only for the columns that are shown
    return { id: `${how}:${name}`, name: t(`projects.${how}`, { name }), metric: true, of, format: (v) => (format ??= column(unfolded(results?.runs ?? []).map(of)))(v) };
  }))];
}

/** The IDs of a metric's traits for a choice. A metric without a direction has two best values. */
export function idsOf(name: string, values: Values, results: ResultTable | null): string[] {
  if (values === "last") return [`last:${name}`];
  if (name === results?.ranking?.metric) return [goalOf(results.ranking)];
  if (values === "result") return [`at:${name}`];
  const goal = results?.goals?.[name];
  return (goal ? [goal] : ["min", "max"]).map((how) => `${how}:${name}`);
}

/**
 * The chosen value of each metric, in chart order, without the goal's best value. Training
 * parameters such as the learning rate are included only if `all` is set.
 */
export function otherResults(traits: readonly Trait[], results: ResultTable | null, values: Values, all = false): Trait[] {
  const byID = new Map(traits.map((x) => [x.id, x]));
  const names = arrange(metricNames(results), results?.ranking?.metric ?? "", [], () => true).flatMap((s) => s.panels.flatMap((panel) => panel.keys));
  return names.filter((name) => all || !driven(name)).flatMap((name) => idsOf(name, values, results)).filter((id) => id !== goalOf(results?.ranking)).flatMap((id) => byID.get(id) ?? []);
}

/** The column that locates the result row: its epoch if runs have one, and otherwise its step. */
export const positionOf = (traits: readonly Trait[], values: Values): Trait[] => traits.filter((x) => values === "result" && x.role === "position").slice(0, 1);

/** Whether a run has a metric whose value at the best step could not be determined. */
export function unknown(x: Trait, e: ResultRow): boolean {
  return !!e.result?.partial && e.value !== null && x.id.startsWith("at:") && Object.hasOwn(e.metrics, x.id.slice(3)) && x.of(e) === null;
}

/** Whether a value in the result row was measured once after training, rather than at the best step. */
const isFinal = (x: Trait, e: ResultRow): boolean => x.id.startsWith("at:") && (onlyFinal(e) ? x.of(e) !== null : !!e.result?.final?.includes(x.id.slice(3)));

/** Formats a run's value of a trait. */
export function cellText(x: Trait, e: ResultRow): string {
  const c = x.of(e);
  const text = typeof c !== "number" ? show(c, x.metric) : x.role === "position" ? number(c, 2) : x.format?.(c) ?? show(c, x.metric);
  return isFinal(x, e) ? t("result.final", { value: text }) : unknown(x, e) ? "?" : text;
}

/** The keys that get a column: up to `most`, preferring those with the largest effect. */
export function mainKeys(results: ResultTable | null, keys: readonly Trait[], most: number): Trait[] {
  const effects = (results?.analysis?.effects ?? []).map((e) => e.key);
  const place = (x: Trait) => (effects.includes(x.id) ? effects.indexOf(x.id) : effects.length);
  const chosen = keys.filter((x) => x.role !== "label").sort((a, b) => place(a) - place(b)).slice(0, most);
  return keys.filter((x) => chosen.includes(x));
}

/**
 * Returns the chart label of each run: its ID and name, and its distinguishing settings unless the
 * name tells it from the others.
 */
export function labelsOf(rows: readonly ResultRow[], keys: readonly Trait[]): (e: ResultRow) => string {
  const namesakes = Map.groupBy(rows, (e) => e.name);
  const varies = (k: Trait, list: readonly ResultRow[]): boolean => list.some((x) => k.of(x) !== k.of(list[0]!));
  return (e) => {
    const generated = !!e.label;
    const own = keys.filter((k) => varies(k, generated ? rows : namesakes.get(e.name) ?? []))
      .map((k) => [k.name.split(".").at(-1), show(k.of(e), false)] as const).filter(([, v]) => v && v.length < 24).slice(0, 4);
    // The settings that differ here replace those of the label.
    const name = generated && own.length > 0 ? shownName(e).replace(/ \S+=.*/s, "") : shownName(e);
    return [`#${keyOf(e)}`, name, ...own.map(([k, v]) => `${k}=${v}`)].join(" ");
  };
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

/** The sort order that stands for the server's ranking, or "" without a ranking. */
export const bestFirst = (r: Ranking | null | undefined) => `${r?.goal === "max" ? "-" : ""}${goalOf(r)}`;

/**
 * Sorts rows, which the server has ranked, by a trait or a fixed column; a "-" prefix means
 * descending. The sort is stable, so ties stay best first.
 */
export function sortRows(rows: readonly ResultRow[], traits: readonly Trait[], sort: string, r: Ranking | null | undefined): readonly ResultRow[] {
  if (sort === bestFirst(r)) return rows;
  const id = sort.replace(/^-/, "");
  const of = traits.find((x) => x.id === id)?.of ?? ((e: ResultRow): Cell => (id === "name" ? e.name : id === "status" ? e.status : e.id));
  return rows.map((e) => ({ e, by: of(e) })).sort((a, b) => order(a.by, b.by, sort.startsWith("-"))).map(({ e }) => e);
}

/**
 * The sort order after a click on a column header: best or newest first, and reversed on the next
 * click.
 */
export function nextSort(now: string, id: string, goals: ResultTable["goals"] | undefined): string {
  if (now.replace(/^-/, "") === id) return now === id ? `-${id}` : id;
  const parts = partsOf(id);
  const down = parts ? parts.how === "max" || (parts.how !== "min" && goals?.[parts.name] !== "min") : id === "id" || id === "created";
  return down ? `-${id}` : id;
}

/** The count, mean and standard deviation of the numeric cells. */
export function spread(cells: readonly Cell[]): { n: number; mean: number; deviation: number } {
  const all = cells.filter((c): c is number => typeof c === "number" && Number.isFinite(c));
  const mean = all.reduce((sum, v) => sum + v, 0) / all.length;
  return { n: all.length, mean, deviation: all.length > 1 ? Math.sqrt(all.reduce((sum, v) => sum + (v - mean) ** 2, 0) / (all.length - 1)) : 0 };
}

/** Returns one format for means and their deviations. It has decimals unless all are whole numbers. */
export function formatMeans(all: readonly { mean: number | null; deviation: number | null }[]): ReturnType<typeof column> {
  return column(all.flatMap((s) => (s.mean === null ? [] : [s.mean, s.mean + (s.deviation ?? 0)])));
}

/** The width in pixels of a column with these strings, so that no number is truncated. */
export function widthOf(head: string, cells: readonly string[], most = 190): number {
  const long = (text: string) => [...text].reduce((sum, c) => sum + (c > "\u1100" ? 13 : 7.6), 0);
  return Math.ceil(Math.min(most, Math.max(long(head) + 32, ...cells.map((c) => long(c) + 20))));
}
