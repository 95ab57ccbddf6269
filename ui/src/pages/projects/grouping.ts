import type { Ranking, ResultRow } from "../../api.gen";
import { order, show, spread, type Trait } from "./values";

/** The value of the `group` URL parameter that groups runs differing only in their seeds. */
export const overSeeds = "*";

/** The keys whose values the runs of a group share. */
export interface Grouping {
  id: string;
  keys: readonly Trait[];
}

export interface Group {
  /** Its display name, which also identifies it. */
  name: string;
  rows: ResultRow[];
  /** The runs included in its means, best first. */
  completed: ResultRow[];
  diverged: number;
  failed: number;
  stopped: number;
  open: number;
}

export function groupingOf(id: string | null, keys: readonly Trait[]): Grouping | null {
  const shared = keys.filter((x) => (id === overSeeds ? x.role === "setting" : x.id === id));
  return id && shared.length > 0 ? { id, keys: shared } : null;
}

export function groupName(e: ResultRow, by: Grouping): string {
  return by.keys.filter((k) => by.keys.length === 1 || k.of(e) !== null).map((k) => `${k.name} ${(typeof k.of(e) === "number" ? k.of(e) : show(k.of(e), false)) ?? ""}`.replace(/ $/, " –")).join(", ") || "–";
}

/** Groups rows that are sorted best first. The groups are ordered as in ui/analysis/groups.go. */
export function groupsOf(rows: readonly ResultRow[], by: Grouping, ranking: Ranking | null | undefined): Group[] {
  const all = [...Map.groupBy(rows, (e) => groupName(e, by))].map(([name, list]) => {
    const count = (outcome: string) => list.filter((e) => e.outcome === outcome).length;
    const completed = list.filter((e) => (ranking ? e.outcome === "completed" : e.status === "completed" && !e.unfinished));
    const failed = list.filter((e) => e.outcome === "left_out" && e.status === "failed").length;
    const g: Group = { name, rows: list, completed, diverged: count("diverged"), failed, stopped: count("stopped"), open: count("open") };
    const s = spread(completed.map((e) => e.value));
    return { g, mean: s.n > 0 ? s.mean : null, doubt: s.n === 0 ? 3 : 10 * g.diverged > s.n ? 2 : Number(g.stopped > s.n) };
  });
  return all.sort((a, b) => a.doubt - b.doubt || order(a.mean, b.mean, ranking?.goal === "max") || order(a.g.name, b.g.name, false)).map(({ g }) => g);
}

/** Returns the runs of a group's mean curve. */
export const drawnOf = (g: Group): ResultRow[] => (g.completed.length > 0 ? g.completed : g.rows.filter((e) => e.attempt > 0));
