import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { entry } from "../lib/router";
import { keepSpot, spotOf, type Spot } from "../lib/spots";

interface Rows {
  high: number;
  count: number;
  /** The row that has the focus, and its index; -1 for none. */
  current: Spot["row"];
  at: number;
  indexOf: (row: number | string) => number;
  /** Called after the table was scrolled back, with the row that is to get the focus. */
  restored: (row: Spot["row"]) => void;
}

/** How long rows may take to come before the table stops looking for the old place, in milliseconds. */
const patience = 10_000;

/** Brings a table back to its scroll place and its row when Back or a reload leads to it again. */
export function useSpot(label: string, box: RefObject<HTMLElement | null>, rows: Rows): void {
  const wanted = useRef<{ entry: string; spot: Spot | undefined; until: number } | null>(null);
  if (wanted.current?.entry !== entry()) wanted.current = { entry: entry(), spot: spotOf(label), until: Date.now() + patience };

  useLayoutEffect(() => {
    const stop = new AbortController();
    for (const name of ["wheel", "pointerdown", "keydown"]) addEventListener(name, () => (wanted.current!.spot = undefined), { signal: stop.signal, passive: true, capture: true });
    return () => stop.abort();
  }, []);

  useLayoutEffect(() => {
    const el = box.current!;
    const w = wanted.current!;
    if (Date.now() > w.until) w.spot = undefined;
    if (!w.spot) return keepSpot(label, { top: el.scrollTop, row: rows.current, offset: rows.at * rows.high - el.scrollTop });
    if (!rows.count) return;
    // Rows may have come or gone meanwhile. The row that was in view goes back to the same place on the screen.
    const { top, row, offset } = w.spot;
    const seen = row !== null && offset > -rows.high && offset < el.clientHeight;
    const at = seen ? rows.indexOf(row) : -1;
    const to = at < 0 ? top : at * rows.high - offset;
    el.scrollTop = to;
    const there = Math.abs(el.scrollTop - Math.max(0, to)) < 1; // not while the rows below it are still being read
    if (there && (at >= 0 || !seen)) w.spot = undefined;
    rows.restored(at < 0 ? null : row);
  });
}
