import { useEffect, useMemo, useState } from "preact/hooks";
import type { Experiment, Queue } from "../api.gen";
import { get } from "../lib/http";
import { most } from "./lists";

type Experiments = ReadonlyMap<number, Experiment>;
type Values = Map<number, Record<string, string | number>>;

/** The interval at which the values are requested again, in milliseconds. */
const refresh = 15_000;

/** Adds the values of one parameter. The server lists the runs that have it first. */
async function load(key: string, into: Values, signal: AbortSignal): Promise<void> {
  const query = new URLSearchParams({ sort: `params.${key}`, limit: "2500" });
  for (let count = 0; count < most;) {
    const page = await get<Queue>(`/api/queue?${query}`, signal);
    for (const { id, sort_value: text } of page.experiments ?? []) {
      if (text) into.set(id, { ...into.get(id), [key]: Number.isFinite(Number(text)) ? Number(text) : text });
      count++;
    }
    if (!page.next || !page.experiments?.at(-1)?.sort_value) return;
    query.set("cursor", page.next);
  }
}

/** Returns the experiments with the parameters among the columns, also where they were not swept. */
export function useParameters(all: Experiments, columns: readonly string[]): Experiments {
  const isSwept = (key: string): boolean => [...all.values()].some((e) => Object.hasOwn(e.params, key));
  const keys = useMemo(() => columns.filter(isSwept), [all.size, columns.join()]);
  const [values, setValues] = useState<Values>(new Map());
  useEffect(() => {
    if (keys.length === 0) return;
    const stop = new AbortController();
    const update = (): void => {
      const found: Values = new Map();
      // The next update tries again.
      Promise.all(keys.map((key) => load(key, found, stop.signal))).then(() => setValues(found), () => {});
    };
    update();
    const timer = setInterval(update, refresh);
    return () => {
      clearInterval(timer);
      stop.abort();
    };
  }, [keys.join()]);
  return useMemo(() => {
    if (keys.length === 0) return all;
    return new Map([...all].map(([id, e]) => [id, { ...e, params: { ...values.get(id), ...e.params } }]));
  }, [all, keys, values]);
}
