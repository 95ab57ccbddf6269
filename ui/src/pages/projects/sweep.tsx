import { cancel, hold, priorities, prioritize, reserved, retry } from "../../actions/experiments";
import { resumableItems } from "../../actions/resumable";
import type { Sweep, SweepFailure } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { number, value, when } from "../../lib/format";
import { health } from "../../live/health";
import { Counts } from "../../parts/badge";
import { Left } from "../../parts/estimate";
import { MenuButton, type Item } from "../../parts/menu";
import { Flag } from "../../parts/result";
import { StateBar, sweepCounts } from "../../parts/sweep";
import { SearchStatus } from "../../parts/search";
import { withExperiments } from "./menus";
import { AddTrials } from "./extend";

/** A sweep's progress, and the actions that apply to all its experiments. */
export function SweepBar({ sweep: s }: { sweep: Sweep }) {
  return (
    <section class="sweepbar" aria-label={t("sweeps.title", { id: s.id })}>
      <h2 class="clip">{t("sweeps.title", { id: s.id })} {s.label || (s.name !== s.project && s.name)} <span class="muted">{s.user}</span></h2>
      <StateBar counts={sweepCounts(s)} />
      <Counts counts={sweepCounts(s)} />
      {s.best && s.ranking && <a href={`/runs/${s.best.id}`}>{t(s.ended_at ? "projects.bestis" : "sweeps.sofar", { metric: s.ranking.metric, value: value(s.best.value) })}<Flag of={s.best} /></a>}
      <span class="muted">{s.ended_at ? t("sweeps.ended", { when: when(s.ended_at) }) : s.expected_end || s.counts.running || s.paused ? <Left of={s.expected_end} /> : t("sweeps.waits")}</span>
      <span class="space" />
      <a href={`/queue?sweep=${s.id}`}>{t("sweeps.queue")}</a>
      <MenuButton label={t("sweeps.actions")} items={() => sweepMenu(s)}>{t("sweeps.actions")}</MenuButton>
      {s.failure && <Failure sweep={s.id} failure={s.failure} />}
      {s.search && <div class="trials"><SearchStatus sweep={s.id} action={AddTrials} /></div>}
    </section>
  );
}

/** The error that several experiments of a sweep share, and the hold that it has caused. */
function Failure({ sweep, failure: f }: { sweep: number; failure: SweepFailure }) {
  const release = () => withExperiments(`sweep=${sweep}`, ["held"], (list) => hold(list, false));
  return (
    <div class="failure row" role="status">
      <a class="bad" href={`/runs/${f.experiment}`}>{t("sweeps.failure", { n: f.count, nodes: (f.nodes ?? []).join(", ") })}</a>
      <code>{said(f, "error")}</code>
      {f.held_until && (
        <>
          <span class="muted">{t("sweeps.halted", { when: when(f.held_until) })}</span>
          <button type="button" class="small" disabled={!!health.value.closed} onClick={release}>{t("sweeps.continue")}</button>
        </>
      )}
    </div>
  );
}

function sweepMenu(s: Sweep): Item[] {
  const item = (text: (n: string) => string, states: readonly string[], act: Parameters<typeof withExperiments>[2], why = "", bad = false): Item => {
    const n = states.reduce((sum, state) => sum + (s.counts[state] ?? 0), 0);
    return { text: text(number(n)), bad, off: health.value.closed || why || (n === 0 ? t("sweeps.none") : ""), run: () => withExperiments(`sweep=${s.id}`, states, act) };
  };
  const open = ["pending", "held", "running"];
  return [
    item((n) => t("sweeps.hold", { n }), ["pending"], (list) => hold(list, true)),
    item((n) => t("sweeps.release", { n }), ["held"], (list) => hold(list, false)),
    item((n) => t("sweeps.retry", { n }), ["failed"], retry),
    "-",
    ...priorities.map((p) => item(() => `${t("queue.priority")}: ${t(`queue.priority.${p}`)}`, open, (list) => prioritize(list, p), reserved(p))),
    "-",
    ...(s.ended_at ? [] : resumableItems((act) => withExperiments(`sweep=${s.id}`, open, act))),
    "-",
    item((n) => t("sweeps.cancel.waiting", { n }), ["pending", "held"], cancel, "", true),
    item((n) => t("sweeps.cancel", { n }), open, cancel, "", true),
  ];
}
