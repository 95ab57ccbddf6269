import type { Experiment, Queue, Sweep } from "../../api.gen";
import { actions, cancel, places } from "../../actions/experiments";
import { resumableItems } from "../../actions/resumable";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { get } from "../../lib/http";
import { go } from "../../lib/router";
import { shownName } from "../../lib/label";
import { health } from "../../live/health";
import { experiments, take } from "../../live/live";
import { sweepPage, useSweep } from "../../live/sweeps";
import { Left } from "../../parts/estimate";
import { Icon } from "../../parts/icon";
import { MenuButton, type Item } from "../../parts/menu";
import { Ended } from "../../parts/said";
import { commonFailure, countsOf, countsText, lastChange, StateBar, SweepBest, sweepCounts } from "../../parts/sweep";
import { Priority, WaitReason } from "./cells";
import { waitingIn } from "./lift";
import type { Row } from "./rows";

/** A sweep with all of its experiments that this page has loaded, in any state. */
export interface Known { id: number; all: readonly Experiment[] }

function useSummary({ id, all }: Known): Sweep | undefined {
  return useSweep(all[0]?.hidden ? 0 : id, lastChange(all));
}

/** The name of a sweep, with the button that expands its experiments. */
export function SweepName({ of, unfolded, toggle }: { of: Known; unfolded: boolean; toggle: () => void }) {
  const sweep = useSummary(of);
  const first = of.all[0]!;
  const name = <><span class="muted">{t("queue.sweep", { id: of.id })}</span> {sweep ? shownName(sweep) : first.hidden ? first.name : ""}</>;
  return (
    <span class="sweepname">
      <button type="button" class="bare fold" aria-expanded={unfolded} aria-label={t("queue.sweep.members", { id: of.id })} onClick={toggle}><Icon name="down" size={14} /></button>
      {first.hidden ? <span class="clip">{name}</span> : <a class="clip" href={sweepPage(first.project, of.id)} title={t("queue.sweep.results")}>{name}</a>}
    </span>
  );
}

/**
 * A sweep's progress. Once the page has all its experiments, their live state is used, since it is
 * newer than the summary.
 */
export function SweepState({ of }: { of: Known }) {
  const sweep = useSummary(of);
  const open = of.all.find((e) => !e.ended_at);
  return <span class="state"><StateBar counts={sweep && sweep.total > of.all.length ? sweepCounts(sweep, of.all) : countsOf(of.all)} />{open && <Priority experiment={open} />}</span>;
}

/**
 * A sweep's details: why it is waiting or failing, its best value and its remaining time. A long
 * waiting reason displaces the rest.
 */
export function SweepWhere({ of, listed, why }: { of: Known; listed: readonly Experiment[]; why?: (id: number) => void }) {
  const sweep = useSummary(of);
  const counts = sweep && sweep.total > of.all.length ? sweepCounts(sweep, of.all) : countsOf(of.all);
  const next = listed.find((e) => e.status === "pending" || e.status === "held");
  const failure = listed.every((e) => e.ended_at) ? commonFailure(listed) : undefined;
  return (
    <span class="lines">
      {next && !next.hidden && why && <button type="button" class="why" title={t("queue.why")} onClick={() => why(next.id)}><span class="clip2"><WaitReason experiment={next} /></span></button>}
      <span class="clip">
        {sweep?.best && <><SweepBest sweep={sweep} /> · </>}
        {sweep && !!(counts.running || sweep.expected_end) && <><Left of={sweep.expected_end} /> · </>}
        <span class="muted">{countsText(counts, ["unreachable", "running", "paused", "pending", "held", "failed"]) || countsText(counts)}</span>
      </span>
      {failure && !failure.hidden && <a class="bad clip" href={`/runs/${failure.id}#error`}><Ended experiment={failure} /></a>}
    </span>
  );
}

/**
 * Fetches all experiments of a sweep. The page's lists may still be loading, and a bulk action must
 * not miss any.
 */
async function everyMember(id: number): Promise<Experiment[]> {
  take((await get<Queue>(`/api/queue?sweep=${id}&limit=10000`).catch(() => null))?.experiments ?? null);
  return [...experiments.value.values()].filter((e) => e.sweep === id);
}

/** Returns a sweep with all its experiments. whole means that the page has already loaded them. */
export async function complete(of: Known, whole: boolean): Promise<Known> {
  return whole ? of : { id: of.id, all: await everyMember(of.id) };
}

/** The actions that apply to all experiments of a sweep. */
export function sweepActions({ id, all }: Known, row?: Row): Item[] {
  const first = all[0];
  if (!first) return [];
  const waiting = all.filter((e) => e.status === "pending" || e.status === "held");
  const moves = row ? places(waitingIn(row)) : [];
  return [
    !first.hidden && { text: t("queue.sweep.results"), keys: "v", run: () => go(sweepPage(first.project, id)) },
    row && { text: t("queue.sweep.only"), run: () => go(`/queue?sweep=${id}`) },
    "-",
    ...moves,
    moves.some(Boolean) && "-",
    ...(all.some((e) => !e.ended_at) ? resumableItems((act) => act(all.filter((e) => !e.ended_at))) : []),
    ...actions(all, true),
    waiting.length > 0 && all.some((e) => e.status === "running") && { text: t("queue.sweep.cancel", { n: number(waiting.length) }), bad: true, off: health.value.closed, run: () => cancel(waiting) },
  ];
}

/**
 * The header above one sweep's experiments: its name, its progress, and a link back to the full
 * queue.
 */
export function SweepHead({ of, whole, leave }: { of: Known; whole: boolean; leave: string }) {
  const sweep = useSweep(of.all.length && !of.all[0]!.hidden ? of.id : 0, lastChange(of.all));
  return (
    <div class="bar-top sweephead">
      <h2 class="clip"><span class="muted">{t("queue.sweep", { id: of.id })}</span> {sweep?.name}</h2>
      {of.all.length > 0 && <><SweepState of={of} /><SweepWhere of={of} listed={of.all.filter((e) => !e.ended_at)} /></>}
      <span class="space" />
      <span class="row">
        {whole && of.all.length > 0 && <MenuButton label={t("queue.sweep.all")} items={() => sweepActions(of)}>{t("queue.sweep.all")}</MenuButton>}
        <a class="button" href={leave}>{t("queue.sweep.leave")}</a>
      </span>
    </div>
  );
}
