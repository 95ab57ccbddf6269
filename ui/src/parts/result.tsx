import type { Experiment, Ranking, Result } from "../api.gen";
import { t } from "../i18n/i18n";
import { latest, value } from "../lib/format";

/** The marks that the server attaches to a ranked value. */
export type Marks = Partial<Pick<Result, "failed" | "diverged" | "mean_of">>;

/** Returns "diverged", "mean of 3" or "failed" in the user's language, or "" for an ordinary result. */
export function flagText(of: Marks | null): string {
  if (of?.diverged) return t("result.diverged");
  return [of?.mean_of && t("result.mean", { n: of.mean_of }), of?.failed && t("result.failed")].filter(Boolean).join(", ");
}

/** Flag marks a mean, or the value of a run that has diverged or failed. */
export function Flag({ of }: { of: Marks | null }) {
  const text = flagText(of);
  return text ? <span class={of!.diverged ? "warn" : of!.failed ? "bad" : "muted"}> ({text})</span> : null;
}

/** Fallback marks a value whose goal is a training metric, for lack of an evaluation. */
export function Fallback({ of }: { of: Pick<Ranking, "fallback"> | null | undefined }) {
  return of?.fallback ? <span class="warn"> ({t("result.fallback")})</span> : null;
}

/** Returns the step of a result, or null if it is only a position in epochs. */
export function stepOf({ step, epoch }: Result): number | null {
  const inEpochs = step !== null && epoch !== null && Math.abs(step - epoch) <= 1;
  return inEpochs ? null : step;
}

/** Returns the names of a run's metrics, without those that belong to one of several trainings. */
export const metricNames = (e: Pick<Experiment, "metrics">): string[] => Object.keys(e.metrics).filter((name) => !e.metrics[name]!.alias_of);

/** The run's goal metric or, if it has none, any metric that is not a counter. */
export const mainMetric = (e: Experiment): string | undefined => e.result?.ranking.metric ?? metricNames(e).find((n) => !/^(epoch|step|lr)$/.test(n));

/** Headline is the one value that a list shows for a run: its best, or else a last value. */
export function Headline({ of: e, metric }: { of: Experiment; metric: string }) {
  const best = e.result?.value ?? null;
  const last = e.metrics[metric];
  return <>{t(best === null ? "result.last.of" : "sweep.row.best", { metric })}{"\u00a0"}<b>{best === null && last ? latest(last) : value(best)}</b><Flag of={e.result} />{best !== null && <Fallback of={e.result?.ranking} />}</>;
}
