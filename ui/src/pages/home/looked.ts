import { useEffect, useMemo, useRef } from "preact/hooks";
import { kept } from "../../lib/keep";

/** A look at the start page: when it was, and when the newest experiment had ended that it showed. That time is by the cluster's clock. */
export interface Look { at: number; upTo: number }

/** since is the look before this visit, and so the beginning of the news. last is the newest look, from which the next visit's news begin. */
interface Looks { since: Look; last: Look }

/** How long the page must be seen before that counts as a look, and how long a pause makes a new visit; milliseconds. */
const glance = 10_000;
const pause = 30 * 60_000;

/** The news of somebody who comes for the first time. */
const firstNews = 24 * 3_600_000;

const valid = (l: Looks | null): l is Looks => [l?.since?.at, l?.since?.upTo, l?.last?.at, l?.last?.upTo].every((n) => typeof n === "number" && n > 0 && n < 1e14);

/** A visit after a pause begins where the last look ended. Before that, a reload or Back shows the same news again. */
const visit = (l: Looks): Looks => (Date.now() - l.last.at > pause ? { since: l.last, last: l.last } : l);

/**
 * When a person last looked at the start page in this browser. `shown` gives the end of the newest experiment on the page, or null
 * while the page is not complete. markRead ends the news now, and gives what undoes that.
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
    // A page that stays open over night on a screen is not looked at. So only its opening, and what somebody does on it, start a look.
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
