import { useEffect, useState } from "preact/hooks";
import type { Queue } from "../api.gen";
import { Refused, get } from "../lib/http";
import { anew, take } from "./live";

/** How many experiments a browser holds for lists; older ones are found by asking. */
export const most = 20_000;

/**
 * Asks for the experiments of a query, page after page, into the live state, and again when something may have been missed. The
 * first page is there at once; an empty query asks for nothing. Gives the counts of all states, and whether everything has come.
 */
export function useList(query: string): { counts: Record<string, number> | null; whole: boolean } {
  const [got, set] = useState<{ query: string; counts: Record<string, number> | null; whole: boolean }>({ query, counts: null, whole: false });
  const round = anew.value;
  useEffect(() => {
    if (!query) return;
    const stop = new AbortController();
    const load = async () => {
      let next = "";
      let seen = 0;
      for (let pause = 500; ;) {
        try {
          const page = await get<Queue>(`/api/queue?limit=${seen ? 2500 : 200}&${query}${next && `&cursor=${encodeURIComponent(next)}`}`, stop.signal);
          take(page.experiments);
          seen += page.experiments?.length ?? 0;
          next = page.next;
          set({ query, counts: page.counts, whole: !next });
          if (!next || seen >= most) return;
        } catch (e) {
          if (stop.signal.aborted || (e instanceof Refused && e.status === 400)) return; // such as half a date
          await new Promise((again) => setTimeout(again, (pause = Math.min(pause * 2, 8000))));
        }
      }
    };
    void load();
    return () => stop.abort();
  }, [query, round]);
  return got.query === query ? got : { counts: null, whole: false };
}
