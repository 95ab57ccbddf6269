import { useEffect, useMemo, useState } from "preact/hooks";
import { Search, type Source } from "./source";

/**
 * Which lines are shown: all, those at or above a level, or all with each finished epoch collapsed
 * to its last line.
 */
export type Mode = "" | "warnings" | "errors" | "epochs";

/** A run of consecutive lines, starting at a row. */
interface Stretch { row: number; from: number; fold?: Fold }

export interface Fold { epoch: number; from: number; to: number; open: boolean }

/** Maps the rows of the view to lines of the output. */
export class Rows {
  count = 0;
  #stretches: Stretch[] = [];

  add(from: number, to: number, fold?: Fold): void {
    if (to <= from) return;
    this.#stretches.push({ row: this.count, from, ...(fold && { fold }) });
    this.count += to - from;
  }

  /** The line of a row, and the fold that starts there. */
  at(row: number): { line: number; fold: Fold | undefined } {
    let [low, high] = [0, this.#stretches.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#stretches[middle]!.row <= row) low = middle;
      else high = middle - 1;
    }
    const s = this.#stretches[low]!;
    return { line: s.from + row - s.row, fold: row === s.row ? s.fold : undefined };
  }

  /** The row of a line, or -1 if it is hidden. */
  rowOf(line: number): number {
    const i = this.#stretches.findLastIndex((s) => s.from <= line);
    const row = i < 0 ? -1 : this.#stretches[i]!.row + line - this.#stretches[i]!.from;
    return row < (this.#stretches[i + 1]?.row ?? this.count) ? row : -1;
  }

  /** The fold that contains a line. */
  foldOf(line: number): Fold | undefined {
    return this.#stretches.find((s) => s.fold && s.fold.from <= line && line < s.fold.to)?.fold;
  }
}

/**
 * Lays out the given number of lines. found lists the lines that match the mode; flipped holds the
 * first lines of the folds that the user has toggled.
 */
export function layOut(mode: Mode, lines: number, found: readonly number[], epochs: readonly number[], flipped: ReadonlySet<number>): Rows {
  const rows = new Rows();
  const known = found.filter((n) => n < lines);
  if (mode === "warnings" || mode === "errors") {
    for (const n of known) rows.add(n, n + 1);
    return rows;
  }
  rows.add(0, known[0] ?? lines);
  known.forEach((from, i) => {
    const to = known[i + 1] ?? lines;
    const open = flipped.has(from) !== (i === known.length - 1);
    rows.add(open ? from : to - 1, to, { epoch: epochs[i]!, from, to, open });
  });
  return rows;
}

/** Milliseconds between two scans of new output. */
const pace = 1500;

/** The rows of an output in a mode. found is null when all lines are shown. */
export function useRows(source: Source, mode: Mode): { rows: Rows; found: Search | null; flip: (fold: Fold) => void } {
  const found = useMemo(() => (mode ? new Search(source, "", mode) : null), [source, mode]);
  const [told, tell] = useState(0);
  const [flipped, set] = useState<ReadonlySet<number>>(new Set());
  useEffect(() => {
    if (!found) return;
    let timer = 0;
    let seen = -1;
    let over = false;
    const look = async () => {
      const changed = source.changed.peek();
      if (changed !== seen) await found.go(() => tell((n) => n + 1)).then(() => (seen = changed), () => {});
      if (!over) timer = setTimeout(() => void look(), pace);
    };
    void look();
    return () => {
      over = true;
      clearTimeout(timer);
      found.close();
    };
  }, [found]);
  const lines = source.blocks.lines;
  const rows = useMemo(() => layOut(mode, lines, found?.lines ?? [], found?.epochs ?? [], flipped), [found, told, lines, flipped]);
  return { rows, found, flip: (fold) => set(new Set(flipped.has(fold.from) ? [...flipped].filter((n) => n !== fold.from) : [...flipped, fold.from])) };
}
