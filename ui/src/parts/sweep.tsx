import type { Experiment, Sweep } from "../api.gen";
import { t } from "../i18n/i18n";
import { number, value } from "../lib/format";
import { unreachable, type Status } from "./badge";
import { Fallback, Flag } from "./result";

type State = Status | "unreachable" | "paused" | "stopped";
type Counts = Partial<Record<State, number>>;

const ended: State[] = ["completed", "stopped", "failed", "cancelled"];
const inOrder: State[] = [...ended, "unreachable", "running", "paused", "held", "pending"];

/**
 * The number of experiments in each state. Trials that a search stopped early are counted
 * separately from cancelled ones, and paused experiments separately from pending ones.
 */
export function countsOf(list: Iterable<Experiment>): Counts {
  const counts: Counts = {};
  for (const e of list) {
    const state = e.stopped_early ? "stopped" : e.paused ? "paused" : unreachable(e) ? "unreachable" : e.status;
    counts[state] = (counts[state] ?? 0) + 1;
  }
  return counts;
}

/** Like countsOf, from the summary of a sweep and those of its experiments that are known. */
export function sweepCounts({ counts, paused }: Sweep, known: readonly Experiment[] = []): Counts {
  const away = known.filter(unreachable).length;
  return { ...counts, paused, pending: (counts.pending ?? 0) - paused, unreachable: away, running: Math.max(0, (counts.running ?? 0) - away) };
}

/** Formats counts, such as "12 completed · 2 failed". States without experiments are omitted. */
export function countsText(counts: Counts, states: readonly State[] = inOrder): string {
  return states.filter((s) => counts[s]).map((s) => t(`count.${s}`, { n: number(counts[s]!) })).join(" · ");
}

/** A bar with one segment per state, and the finished and total counts. */
export function StateBar({ counts }: { counts: Counts }) {
  const sum = (states: readonly State[]) => states.reduce((n, s) => n + (counts[s] ?? 0), 0);
  const text = countsText(counts);
  return (
    <span class="statebar" title={text}>
      <span role="img" aria-label={text}>{inOrder.map((s) => !!counts[s] && <i key={s} data-state={s} style={{ flexGrow: counts[s] }} />)}</span>
      {number(sum(ended))}/{number(sum(inOrder))}
    </span>
  );
}

/** The best value of a sweep so far, with a link to its experiment. */
export function SweepBest({ sweep: { best, ranking } }: { sweep: Sweep }) {
  return best && ranking && <a class="name" href={`/runs/${best.id}`} title={`#${best.id} ${best.name}`}>{t("sweep.row.best", { metric: ranking.metric })} <b>{value(best.value)}</b><Flag of={best} /><Fallback of={ranking} /></a>;
}

/** The newest experiment with the most common failure in a list. */
export function commonFailure(list: readonly Experiment[]): Experiment | undefined {
  const alike = Map.groupBy(list.filter((e) => e.status === "failed"), (e) => e.message.replace(/\d+/g, ""));
  return [...alike.values()].sort((a, b) => b.length - a.length)[0]?.reduce((a, b) => (b.index > a.index ? b : a));
}

/** The log index of the newest change to any of these experiments. */
export const lastChange = (list: readonly Experiment[]): number => list.reduce((n, e) => Math.max(n, e.index), 0);
