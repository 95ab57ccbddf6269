import type { Experiment } from "../api.gen";

// A filter answers while it is typed, so the pages search by themselves what they have. They find what the API finds
// (ui/present/search.go): ui/present/testdata/search.json has searches with what each finds, and tests of both read it.

/** when is the time that the text means, as milliseconds since 1970: from the first to before the second. */
interface Term { field: string; sign: string; text: string; number: number; when?: readonly [number, number] }

/** What may stand before a colon. */
export const fields = ["user", "owner", "project", "status", "tag", "name", "machine", "node"];

/** A decimal number; everything else is NaN. */
const numberOf = (text: string) => (/^[-+.\de]+$/i.test(text) ? Number(text) : NaN);

/** The times of an experiment that a search can name. */
const times: Record<string, "created_at" | "started_at" | "ended_at"> = { created: "created_at", started: "started_at", ended: "ended_at" };

/** The time zone of whoever looks at the page: what a date means in a question to the API. */
export const zone = `&zone=${encodeURIComponent(Intl.DateTimeFormat().resolvedOptions().timeZone)}`;

/** Reads a time as people write it, in small letters: a date is a whole day here, and a time of day a minute, a second or a moment. */
function periodOf(text: string): readonly [number, number] | undefined {
  const [, n, unit] = /^-(\d{1,5})([mhdw])$/.exec(text) ?? [];
  if (n) return [Date.now() - Number(n) * { m: 60e3, h: 3600e3, d: 86400e3, w: 7 * 86400e3 }[unit as "m"]!, NaN];
  if (text === "now") return [Date.now(), NaN];
  const [, year, month, day, clock, seconds, fraction, zone] = /^(\d{4})-(\d\d)-(\d\d)(?:[t ](\d\d:\d\d)(:\d\d)?(\.\d{1,9})?(z|[-+ ]\d\d:\d\d)?)?$/.exec(text) ?? [];
  if (clock) {
    if (fraction && !seconds) return undefined;
    const from = Date.parse(`${year}-${month}-${day}T${clock}${seconds ?? ":00"}${fraction ?? ""}${(zone ?? "").replace(" ", "+").toUpperCase()}`);
    return Number.isNaN(from) ? undefined : [from, from + (fraction ? 1 : seconds ? 1e3 : 60e3)];
  }
  const from = year ? new Date(Number(year), Number(month) - 1, Number(day)) : new Date();
  if (year && from.getDate() !== Number(day)) return undefined; // there is no 31 February
  if (!year && text !== "today" && text !== "yesterday") return undefined;
  from.setHours(0, 0, 0, 0);
  if (text === "yesterday") from.setDate(from.getDate() - 1);
  const to = new Date(from);
  to.setDate(to.getDate() + 1);
  return [from.getTime(), to.getTime()];
}

/** Reads a search: words, field:word, and comparisons such as lr<0.01. me stands for whoever asks. */
export function parse(search: string, me: string): Term[] {
  return (search.toLowerCase().match(/(?:"[^"]*"?|[^\s"])+/g) ?? []).map((quoted) => {
    const word = quoted.replaceAll('"', "");
    let [, field, sign, text] = /^([^<>=!:]+)(<=|>=|!=|<|>|=|:)(.+)$/.exec(word) ?? [];
    if (sign === ":" && !fields.includes(field!)) [, field, sign, text] = /^([^<>=!]+)(<=|>=|!=|<|>|=)(.+)$/.exec(word) ?? []; // the colon is part of a name
    if (!field || !sign || !text) return { field: "", sign: "", text: word, number: NaN };
    const mine = sign === ":" && (field === "user" || field === "owner") && text === "me" ? me.toLowerCase() : text;
    const when = field in times && Number.isNaN(numberOf(mine)) ? periodOf(mine) ?? ([NaN, NaN] as const) : undefined;
    return { field, sign, text: mine, number: numberOf(mine), ...(when && { when }) };
  }).filter((term) => term.text);
}

const plain = (v: unknown) => (typeof v === "string" ? v : v === null ? "" : JSON.stringify(v));

const texts = new WeakMap<Experiment, string>();

function textOf(e: Experiment): string {
  let text = texts.get(e);
  if (text === undefined) {
    const params = Object.entries(e.params).map(([key, v]) => `${key}=${plain(v)}`);
    texts.set(e, (text = [e.id, e.name, e.project, e.user, e.notes, e.message, ...(e.tags ?? []), ...params].join("\n").toLowerCase()));
  }
  return text;
}

/** Reads experiments while the browser has nothing else to do, so that the first key of a search need not. Gives what ends it. */
export function prepare(list: Iterable<Experiment>): () => void {
  if (!("requestIdleCallback" in globalThis)) return () => {};
  const rest = list[Symbol.iterator]();
  const some = (idle: IdleDeadline) => {
    for (let next = rest.next(); !next.done; next = rest.next()) {
      textOf(next.value);
      if (idle.timeRemaining() < 1) return void (asked = requestIdleCallback(some));
    }
  };
  let asked = requestIdleCallback(some);
  return () => cancelIdleCallback(asked);
}

/** A swept value by its key or the last part of it; undefined if the experiment has none. */
function paramOf(e: Experiment, field: string): unknown {
  return Object.entries(e.params).find(([key]) => key.toLowerCase() === field || key.slice(key.lastIndexOf(".") + 1).toLowerCase() === field)?.[1];
}

/** The values of a metric: of several, those whose names end in the field, as "val/loss" in loss. What has diverged has none. */
function metricsOf(e: Experiment, field: string): readonly number[] {
  const [, of = "metrics", name = field] = /^(min|max|metrics)\.(.+)$/.exec(field) ?? [];
  const all = Object.entries(e.metrics).map(([key, v]) => [key.toLowerCase(), v.last === null ? null : v[of === "metrics" ? "last" : (of as "min" | "max")]] as const);
  const exact = all.find(([key]) => key === name);
  return (exact ? [exact] : all.filter(([key]) => key.endsWith(`/${name}`) || key.endsWith(`:${name}`))).map(([, v]) => v).filter((v) => v !== null);
}

/** What a column of that name shows: a swept value, or else the values of a metric. */
export function valuesOf(e: Experiment, field: string): readonly unknown[] {
  const param = paramOf(e, field);
  return param === undefined ? metricsOf(e, field) : [param];
}

function holds(sign: string, order: number): boolean {
  return { "<": order < 0, "<=": order <= 0, ">": order > 0, ">=": order >= 0, "!=": order !== 0, "=": order === 0 }[sign]!;
}

/** Compares the time of an experiment with a period; after a day is also on it, as in the API. */
function during(sign: string, at: number, [from, to]: readonly [number, number]): boolean {
  if (Number.isNaN(at) || Number.isNaN(from)) return false;
  const began = at >= from;
  const over = at >= (Number.isNaN(to) ? from + 1 : to);
  return { "<": !began, "<=": !over, ">": began, ">=": began, "!=": !began || over, "=": began && !over }[sign]!;
}

/** Compares a time, a swept value, or else a metric. What has none matches nothing, not even "!=". */
function compares(e: Experiment, term: Term): boolean {
  if (term.when) return during(term.sign, Date.parse(e[times[term.field]!] ?? ""), term.when);
  const param = paramOf(e, term.field);
  if (param === undefined) return !Number.isNaN(term.number) && metricsOf(e, term.field).some((v) => holds(term.sign, v - term.number));
  const text = plain(param).toLowerCase();
  const n = numberOf(text);
  if (!Number.isNaN(n) && !Number.isNaN(term.number)) return holds(term.sign, n - term.number);
  return holds(term.sign, text < term.text ? -1 : Number(text > term.text));
}

/** Whether an experiment matches all terms. */
export function matches(e: Experiment, terms: readonly Term[]): boolean {
  return terms.every((term) => {
    const has = (s: string) => s.toLowerCase().includes(term.text);
    if (!term.sign) return textOf(e).includes(term.text);
    if (term.sign !== ":") return compares(e, term);
    switch (term.field) {
      case "user": case "owner": return e.user.toLowerCase() === term.text;
      case "project": return has(e.project);
      case "status": return term.text === "paused" ? !!e.paused : e.status === term.text;
      case "tag": return (e.tags ?? []).some(has);
      case "name": return has(e.name);
    }
    return (e.nodes ?? []).some(has);
  });
}
