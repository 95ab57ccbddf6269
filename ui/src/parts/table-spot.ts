import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { entry } from "../lib/router";
import { keepSpot, spotOf, type Spot } from "../lib/spots";

interface Rows {
  high: number;
  count: number;
  /** The focused row and its index, or -1 for none. */
  current: Spot["row"];
  at: number;
  indexOf: (row: number | string) => number;
  /** Called after the scroll position is restored, with the row to focus. */
  restored: (row: Spot["row"]) => void;
}

/** How long the table waits for rows before it gives up restoring its position, in milliseconds. */
const patience = 10_000;

/** Restores a table's scroll position and focused row after Back or a reload. */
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
    // Rows may have been added or removed. Put the row that was in view back at the same screen
    // position.
    const { top, row, offset } = w.spot;
    const seen = row !== null && offset > -rows.high && offset < el.clientHeight;
    const at = seen ? rows.indexOf(row) : -1;
    const to = at < 0 ? top : at * rows.high - offset;
    el.scrollTop = to;
    // false while the rows below are still loading.
    const there = Math.abs(el.scrollTop - Math.max(0, to)) < 1;
    if (there && (at >= 0 || !seen)) w.spot = undefined;
    rows.restored(at < 0 ? null : row);
  });
}
