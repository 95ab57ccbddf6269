import { useEffect, useMemo, useRef } from "preact/hooks";
import { kept } from "../../lib/keep";

/**
 * A view of the home page: when it happened, and the end time of the newest experiment shown. The
 * end time is by the cluster's clock.
 */
export interface Look { at: number; upTo: number }

/**
 * since is the last view before this visit, where the current news starts. last is the latest view,
 * where the next visit's news will start.
 */
interface Looks { since: Look; last: Look }

/**
 * How long the page must be visible to count as viewed, and the idle time after which a new visit
 * starts, in milliseconds.
 */
const glance = 10_000;
const pause = 30 * 60_000;

/** How far back the news goes on the first visit. */
const firstNews = 24 * 3_600_000;

const valid = (l: Looks | null): l is Looks => [l?.since?.at, l?.since?.upTo, l?.last?.at, l?.last?.upTo].every((n) => typeof n === "number" && n > 0 && n < 1e14);

/**
 * After a pause, a new visit starts where the last view ended. Until then, a reload or Back shows
 * the same news again.
 */
const visit = (l: Looks): Looks => (Date.now() - l.last.at > pause ? { since: l.last, last: l.last } : l);

/**
 * When a user last viewed the home page in this browser. `shown` returns the end time of the newest
 * experiment on the page, or null while the page is loading. markRead marks the news as read and
 * returns an undo function.
 */
export function useLooked(user: string, shown: () => number | null): { since: Look; markRead: () => () => void } {
  const looks = useMemo(() => {
    const stored = kept<Looks | null>(`looked ${user}`, null);
    const start = { at: Date.now() - firstNews, upTo: Date.now() - firstNews };
    stored.value = valid(stored.peek()) ? visit(stored.peek()!) : { since: start, last: start };
    return stored;
  }, [user]);
  const newest = useRef(shown);
  newest.current = shown;
  const now = (): Look => ({ at: Date.now(), upTo: Math.max(looks.peek()!.last.upTo, newest.current() ?? 0) });

  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    // A page left open overnight is not being viewed, so only opening it or interacting with it
    // starts a view.
    const begin = () => {
      timer ??= setTimeout(() => {
        timer = undefined;
        if (newest.current() !== null) looks.value = { ...looks.peek()!, last: now() };
      }, glance);
    };
    const end = () => {
      clearTimeout(timer);
      timer = undefined;
    };
    for (const name of ["pointerdown", "keydown", "wheel"]) addEventListener(name, begin, { signal: stop.signal, passive: true });
    document.addEventListener("visibilitychange", () => {
      if (document.hidden) return end();
      looks.value = visit(looks.peek()!);
      begin();
    }, { signal: stop.signal });
    if (!document.hidden) begin();
    return () => {
      end();
      stop.abort();
    };
  }, [looks]);

  return {
    since: looks.value!.since,
    markRead: () => {
      const before = looks.peek();
      looks.value = { since: now(), last: now() };
      return () => (looks.value = before);
    },
  };
}
