import type { Sweep } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";

const states = ["completed", "failed", "cancelled", "running"] as const;

/** A sweep as a bar by state, with how many of it have ended. */
export function Progress({ sweep: s }: { sweep: Sweep }) {
  const ended = (s.counts.completed ?? 0) + (s.counts.failed ?? 0) + (s.counts.cancelled ?? 0);
  return (
    <span class="sweepdone" title={t("sweeps.done", { n: number(ended), all: number(s.total) })}>
      <span aria-hidden="true">{states.map((state) => <i key={state} data-state={state} style={{ width: `${(100 * (s.counts[state] ?? 0)) / s.total}%` }} />)}</span>
      {number(ended)}/{number(s.total)}
    </span>
  );
}
