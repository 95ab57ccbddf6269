import { signal, type Signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Sweep } from "../api.gen";
import { get } from "../lib/http";

/**
 * One sweep, shared by all components that show it. The last response is cached, so a row that
 * scrolls back into view renders immediately.
 */
interface Watched { answer: Signal<Sweep | undefined>; readers: number; changed: number; stop: () => void }

const watched = new Map<number, Watched>();

/**
 * Fetch intervals in milliseconds: the minimum while a sweep's experiments change, and the maximum
 * until it has finished.
 */
const soonest = 1000;
const latest = 15_000;

function watch(id: number, w: Watched): () => void {
  const stop = new AbortController();
  let asked = { changed: -1, at: 0 };
  let busy = false;
  const look = () => {
    const old = !w.answer.peek()?.ended_at && Date.now() - asked.at > latest;
    if (busy || document.hidden || (asked.changed === w.changed && !old)) return;
    asked = { changed: w.changed, at: Date.now() };
    busy = true;
    void get<Sweep>(`/api/sweeps/${id}`, stop.signal).then((sweep) => (w.answer.value = sweep), () => {}).then(() => (busy = false));
  };
  look();
  const timer = setInterval(look, soonest);
  return () => {
    clearInterval(timer);
    stop.abort();
  };
}

/**
 * The summary of a sweep, refetched whenever `changed` increases, or undefined until it has loaded.
 * An id of 0 fetches nothing.
 */
export function useSweep(id: number, changed: number): Sweep | undefined {
  const w = watched.get(id) ?? { answer: signal<Sweep>(), readers: 0, changed, stop: () => {} };
  watched.set(id, w);
  w.changed = Math.max(w.changed, changed);
  useEffect(() => {
    if (!id) return;
    if (w.readers++ === 0) w.stop = watch(id, w);
    return () => void (--w.readers === 0 && w.stop());
  }, [id]);
  return w.answer.value;
}

/** The URL of a sweep's results. */
export const sweepPage = (project: string, id: number): string => `/projects/${encodeURIComponent(project)}?sweep=${id}`;
