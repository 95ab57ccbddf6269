import { useEffect, useState } from "preact/hooks";
import { get } from "../lib/http";

/**
 * Fetches data that changes without an event, such as a forecast: immediately, when one of `after`
 * changes, and every `pace` milliseconds while the page is visible. A pace of 0 disables polling.
 */
export function useRead<T>(path: string, pace: number, after: readonly unknown[] = []): { answer: T | null; error: unknown; again: () => void } {
  const [got, set] = useState<{ path: string; answer: T } | null>(null);
  const [error, fail] = useState<unknown>(null);
  const [round, count] = useState(0);
  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const later = () => {
      if (pace && !stop.signal.aborted) timer = setTimeout(() => (document.hidden ? later() : look()), pace);
    };
    const look = () => void get<T>(path, stop.signal).then((answer) => (set({ path, answer }), fail(null)), (e) => stop.signal.aborted || fail(e)).then(later);
    look();
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [path, pace, round, ...after]);
  return { answer: got?.path === path ? got.answer : null, error, again: () => count((n) => n + 1) };
}
