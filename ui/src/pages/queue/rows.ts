import type { Experiment } from "../../api.gen";
import { priorities } from "../../actions/experiments";
import { valuesOf } from "../../lib/search";

/** A row of the queue: one experiment, or a sweep. */
export interface Row {
  key: number | string;
  /**
   * The experiment. For a sweep, the one that determines its position, which is the next to start
   * if any is pending.
   */
  e: Experiment;
  /** For a sweep, its experiments that belong in this list. */
  members?: readonly Experiment[];
  /** Whether it is nested under the row of its sweep. */
  nested?: boolean;
}

const times = new WeakMap<Experiment, number>();

/**
 * When an experiment entered its state, in Unix milliseconds. The result is cached, since the list
 * is sorted on every event.
 */
export function since(e: Experiment): number {
  let at = times.get(e);
  if (at === undefined) times.set(e, (at = Date.parse(e.ended_at ?? (e.status === "running" ? e.started_at : null) ?? e.created_at)));
  return at;
}

/**
 * The default order: running, then pending in queue order, then held, then finished with the newest
 * first.
 */
export function usual(list: Experiment[], places: ReadonlyMap<number, number>): Experiment[] {
  const group: Record<Experiment["status"], number> = { running: 0, pending: 1, held: 2, completed: 3, failed: 3, cancelled: 3 };
  const key = (e: Experiment) => (e.status === "pending" ? places.get(e.id) ?? 1e9 + e.id : e.status === "held" ? e.id : -since(e));
  return list.map((e) => [group[e.status], key(e), e] as const).sort((a, b) => a[0] - b[0] || a[1] - b[1] || a[2].id - b[2].id).map((x) => x[2]);
}

/** Sorts by a column. A "-" prefix means descending. */
export function sorted(list: Experiment[], by: string): Experiment[] {
  const column = by.replace(/^-/, "");
  const turn = by.startsWith("-") ? -1 : 1;
  const key = (e: Experiment): unknown => {
    switch (column) {
      case "experiment": return e.id;
      case "project": return e.project;
      case "owner": return e.user;
      case "priority": return -priorities.indexOf(e.priority);
      case "age": return -since(e);
    }
    return valuesOf(e, column.toLowerCase())[0];
  };
  const missing = (v: unknown) => v === undefined || v === null;
  const texts = new Intl.Collator(undefined, { numeric: true });
  return list.map((e) => [key(e), e] as const).sort(([a], [b]) => {
    // Missing values sort last in either direction.
    if (missing(a) || missing(b)) return Number(missing(a)) - Number(missing(b));
    return turn * (typeof a === "number" && typeof b === "number" ? a - b : texts.compare(String(a), String(b)));
  }).map((x) => x[1]);
}

const single = (e: Experiment): Row => ({ key: e.id, e });

/** One row for each experiment. */
export const flat = (list: readonly Experiment[]): Row[] => list.map(single);

/**
 * One row for each sweep with several experiments in the list. An expanded sweep is followed by its
 * experiments.
 */
export function folded(list: readonly Experiment[], unfolded: readonly number[]): Row[] {
  const heads = new Map<number | null, Row & { members: Experiment[] }>();
  for (const [id, members] of Map.groupBy(list, (e) => e.sweep)) {
    if (id !== null && members.length > 1) heads.set(id, { key: `sweep ${id}`, e: members.find((e) => e.status === "pending") ?? members[0]!, members });
  }
  return list.flatMap((e) => {
    const head = heads.get(e.sweep);
    if (!head) return single(e);
    if (head.e !== e) return [];
    return unfolded.includes(e.sweep!) ? [head, ...head.members.map((x) => ({ ...single(x), nested: true }))] : head;
  });
}
