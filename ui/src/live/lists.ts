import { useEffect, useState } from "preact/hooks";
import type { Queue } from "../api.gen";
import { Refused, get } from "../lib/http";
import { anew, newest, take } from "./live";

/** How many experiments a browser holds for lists; older ones are found by asking. */
export const most = 20_000;

interface List {
  counts: Record<string, number> | null;
  whole: boolean;
  /** The matches, or those of the previous query until the first page arrives. */
  ids: ReadonlySet<number> | null;
}

const sleep = (ms: number) => new Promise((done) => setTimeout(done, ms));

/**
 * Asks for the experiments of a query, page after page, into the live state, and again when something may have been missed. The
 * first page is there at once; an empty query asks for nothing. Gives the counts of all states, and whether everything has come.
 * With `follow`, it asks again after experiments have changed, since only the server can search.
 */
export function useList(query: string, follow = false): List {
  const [got, set] = useState<List & { query: string }>({ query, counts: null, whole: false, ids: null });
  const round = anew.value;
  useEffect(() => {
    if (!query) return set({ query, counts: null, whole: false, ids: null });
    const stop = new AbortController();
    const load = async (refresh: boolean) => {
      let next = "";
      const ids = new Set<number>();
      for (let pause = 500; ;) {
        try {
          const page = await get<Queue>(`/api/queue?limit=${next ? 2500 : 200}&${query}${next && `&cursor=${encodeURIComponent(next)}`}`, stop.signal);
          take(page.experiments);
          for (const e of page.experiments ?? []) ids.add(e.id);
          next = page.next;
          const done = !next || ids.size >= most;
          // A refresh must not shrink the list to its first page.
          if (done || !refresh) set({ query, counts: page.counts, whole: !next, ids: new Set(ids) });
          if (done) return;
        } catch (e) {
          if (stop.signal.aborted) return;
          const invalid = e instanceof Refused && e.status === 400; // such as half a date
          if (invalid) return set({ query, counts: {}, whole: true, ids });
          await sleep((pause = Math.min(pause * 2, 8000)));
        }
      }
    };
    const watch = async () => {
      await sleep(80); // the next keystroke may replace the query
      for (let loaded = -1; !stop.signal.aborted;) {
        const began = performance.now();
        const index = newest.peek();
        if (index !== loaded) await load(loaded >= 0);
        loaded = index;
        await sleep(500 + 10 * (performance.now() - began)); // expensive searches repeat less often
      }
    };
    void (follow ? watch() : load(false));
    return () => stop.abort();
  }, [query, round, follow]);
  return got.query === query ? got : { counts: null, whole: false, ids: got.ids };
}
