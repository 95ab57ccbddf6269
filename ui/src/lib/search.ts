import type { Experiment } from "../api.gen";

/** The time zone of whoever looks at the page: what a date means in a question to the API. */
export const zone = `&zone=${encodeURIComponent(Intl.DateTimeFormat().resolvedOptions().timeZone)}`;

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
