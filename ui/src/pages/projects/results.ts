import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Experiment, ResultTable } from "../../api.gen";
import { get } from "../../lib/http";
import { anew, experiments } from "../../live/live";

/**
 * Throttles a number that may change many times a second. It updates promptly after an idle period,
 * and otherwise once every pace milliseconds.
 */
export function useThrottled(now: number, pace: number): number {
  const [shown, show] = useState(now);
  const state = useRef({ now, at: 0 });
  state.current.now = now;
  useEffect(() => {
    if (now === shown) return;
    const soon = setTimeout(() => {
      state.current.at = Date.now();
      show(state.current.now);
    }, Math.max(100, state.current.at + pace - Date.now()));
    return () => clearTimeout(soon);
  }, [now === shown, shown]);
  return shown;
}

/**
 * The log index of the newest change to the selected experiments that this page has received. `of`
 * identifies the selection made by `mine`.
 */
export function useLastChange(mine: (e: Experiment) => boolean, of: string): number {
  const live = experiments.value;
  return useMemo(() => {
    let last = 0;
    for (const e of live.values()) if (e.index > last && mine(e)) last = e.index;
    return last;
  }, [live, of]);
}

/**
 * Fetches /api/results, and refetches when one of its experiments changes. The last response is
 * retained until the next arrives. `once` is appended to the first request of each query. `again`
 * refetches after changes that affect no experiment, such as a new goal.
 */
export function useResults(query: string, lastChange: number, once = ""): { results: ResultTable | null; of: string; error: unknown; again: () => void } {
  const [got, set] = useState<{ results: ResultTable; of: string } | null>(null);
  const [error, fail] = useState<unknown>(null);
  const [round, count] = useState(0);
  const busy = useRef(false);
  const changed = useThrottled(lastChange, 1000 + (got?.results.runs?.length ?? 0));
  useEffect(() => {
    if (!busy.current && got && changed > got.results.index) count((n) => n + 1);
  }, [changed, got]);
  useEffect(() => {
    if (!query) return;
    const stop = new AbortController();
    const other = got?.of !== query;
    busy.current = true;
    const ask = () => get<ResultTable>(`/api/results?${query}${other ? once : ""}`, stop.signal).then((results) => {
      busy.current = false;
      set({ results, of: query });
      fail(null);
    }, (e) => {
      if (stop.signal.aborted) return;
      busy.current = false;
      fail(e);
    });
    const soon = setTimeout(ask, got ? 150 : 0); // the user may be typing
    return () => {
      clearTimeout(soon);
      stop.abort();
    };
  }, [query, round, anew.value]);
  return { results: got?.results ?? null, of: got?.of ?? "", error, again: () => count((n) => n + 1) };
}

/**
 * Freezes the row order while `held`, so that a new result moves nothing under the pointer. A
 * change of `by` is requested by the user and reorders the rows anyway.
 */
export function useSteady<R>(rows: readonly R[], id: (row: R) => number | string, held: boolean, by: string): readonly R[] {
  const last = useRef<{ rows: readonly R[]; by: string } | null>(null);
  return useMemo(() => {
    let next = rows;
    if (held && last.current?.by === by) {
      const places = new Map(last.current.rows.map((r, i) => [id(r), i]));
      next = rows.toSorted((a, b) => (places.get(id(a)) ?? places.size) - (places.get(id(b)) ?? places.size));
    }
    last.current = { rows: next, by };
    return next;
  }, [rows, held, by]);
}

/** The URL of a project's page, filtered to a sweep if one is given. */
export function projectPath(name: string, sweep?: number | null): string {
  return `/projects/${encodeURIComponent(name)}${sweep ? `?sweep=${sweep}` : ""}`;
}

/** The URL of the editor with a clone of an experiment and some values overridden. */
export function clonePath(id: number, set: readonly string[] = []): string {
  return `/execute?from=${id}${set.map((s) => `&set=${encodeURIComponent(s)}`).join("")}`;
}
