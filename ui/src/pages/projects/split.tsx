import { signal, type Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import type { Ranking, ResultRow } from "../../api.gen";
import { Charts, type Run } from "../../charts/charts";
import { t } from "../../i18n/i18n";
import { place, setQuery } from "../../lib/router";
import { useList } from "../../live/lists";
import { experiments } from "../../live/live";
import { SampleComparison } from "../../media/compare";
import { Badge } from "../../parts/badge";
import { Icon } from "../../parts/icon";
import { Flag } from "../../parts/result";
import type { Key } from "../../parts/table";
import { cellText, unknown, type Trait } from "./values";

/** The props that the project page passes to both the run table and the group table. */
export interface Shared {
  rows: readonly ResultRow[];
  keys: readonly Trait[];
  shown: readonly Trait[];
  ranking: Ranking | null | undefined;
  directions: Readonly<Record<string, string>>;
  /** The checked rows, which are also the ones drawn. */
  selected: Signal<ReadonlySet<Key>>;
  lit: Signal<Key | null>;
  curves: boolean;
  empty: ComponentChildren;
  compare: (list: readonly ResultRow[]) => void;
  /** Changes when the user requests different rows. */
  view: string;
}

/** The number of rows drawn while none is selected: one per color. */
export const drawnAtFirst = 8;

/**
 * The selected rows. Up to 100 runs are stored in the URL, so that Back, a link and a saved view
 * show the same curves. Groups are not stored.
 */
export function useSelection(grouping: string | undefined): Signal<ReadonlySet<Key>> {
  const asked = grouping ? "" : place.value.searchParams.get("select") ?? "";
  const read = () => new Set<Key>(asked.split(",").map((key) => (/^\d+\.\d+$/.test(key) ? key : Number(key))).filter(Boolean));
  const selected = useMemo(() => signal<ReadonlySet<Key>>(read()), [grouping]);
  const text = grouping || selected.value.size > 100 ? "" : [...selected.value].join(",");
  const written = useRef(asked);
  useLayoutEffect(() => {
    if (asked !== written.current) selected.value = read();
    written.current = asked;
  }, [asked]);
  useLayoutEffect(() => {
    if (grouping || text === written.current) return;
    written.current = text;
    setQuery({ select: text });
  }, [text]);
  return selected;
}

/** Assigns each line a color that is stable for as long as the line is drawn. */
export function useColors(ids: readonly Key[]): ReadonlyMap<Key, number> {
  const given = useRef(new Map<Key, number>());
  const next = new Map([...given.current].filter(([id]) => ids.includes(id)));
  const used = new Set(next.values());
  let free = 0;
  for (const id of ids) {
    if (next.has(id)) continue;
    while (used.has(free)) free++;
    next.set(id, free++);
  }
  return (given.current = next);
}

interface Props {
  of: Shared;
  /** The chart line for the table row with this index. */
  line: (index: number) => Key | undefined;
  /** The total width of the table's columns in pixels. The table scrolls if it has less space. */
  wide: number;
  runs: readonly Run[];
  grouped?: boolean;
  coloring?: ComponentChildren;
  /** Describes which runs are drawn. */
  caption: string;
  onPointer: (inside: boolean) => void;
  children: ComponentChildren;
}

/** A table next to the curves of its rows. Hovering or focusing a row highlights its line. */
export function Split(p: Props) {
  useList("status=pending&text=status:paused"); // result rows do not tell paused from pending
  const light = (e: Event) => {
    const line = p.line(Number((e.target as Element).closest("tr")?.ariaRowIndex) - 2);
    p.of.lit.value = p.runs.some((r) => (p.grouped ? r.group : r.id) === line) ? line! : null;
  };
  const leave = () => (p.of.lit.value = null);
  return (
    <div class="split">
      <div class="list" style={{ "--wide": `${p.wide}px` }} onPointerOver={light} onFocusIn={light} onFocusOut={leave} onPointerEnter={(e) => p.onPointer(e.pointerType === "mouse")} onPointerLeave={() => (leave(), p.onPointer(false))}>{p.children}</div>
      {p.of.curves && (
        <section class="curves" aria-label={t("projects.curves")} tabIndex={0}>
          <p class="muted small">{p.caption}</p>
          {p.runs.length > 0 && <Charts runs={p.runs} grouped={!!p.grouped} lit={p.of.lit} goal={p.of.ranking?.metric ?? ""} goals={p.of.directions} coloring={p.coloring} between={!p.grouped && <SampleComparison runs={p.runs} />} />}
        </section>
      )}
    </div>
  );
}

/** The status of a run, extended by paused and by the outcomes diverged and stopped. */
export function Outcome({ of, bare }: { of: ResultRow; bare?: boolean }) {
  const outcome = of.result?.diverged ? "diverged" : of.outcome;
  const status = of.status === "pending" && experiments.value.get(of.id)?.paused ? "paused" : of.status;
  if (outcome !== "diverged" && outcome !== "stopped") return <span title={t(`status.${status}`)}><Badge status={status} bare={!!bare} /></span>;
  const text = t(`sweeps.${outcome}`);
  return <span class={`badge ${outcome === "diverged" ? "warn" : "muted"}`} title={text}><Icon name={outcome === "diverged" ? "warning" : "cancelled"} size={14} /><span class={bare ? "unseen" : ""}>{text}</span></span>;
}

/** A run's value of a trait. The goal's column marks the runs with the best value, and failed and diverged ones. */
export function TraitCell({ x, e, goal, best }: { x: Trait; e: ResultRow; goal: string; best: number | undefined }) {
  return (
    <span title={unknown(x, e) ? t("result.unknown") : String(x.of(e) ?? "")}>
      <Marked best={x.id === goal && e.value === best && !e.training}>{cellText(x, e)}</Marked>{x.id === goal && <Flag of={e.result} />}
    </span>
  );
}

/** A value that is marked if it is the best. */
export function Marked({ best, children }: { best: boolean; children: ComponentChildren }) {
  return best ? <span class="best"><span role="img" aria-label={t("projects.best")} title={t("projects.best")}>★</span> {children}</span> : <>{children}</>;
}
