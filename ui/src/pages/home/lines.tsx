import type { ComponentChildren } from "preact";
import type { Comparison, Experiment, Explanation } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { duration, latest, percent } from "../../lib/format";
import { shownName } from "../../lib/label";
import { devices, positionOf } from "../../live/live";
import { useRead } from "../../live/read";
import { sweepPage, useSweep } from "../../live/sweeps";
import { Badge, shownStatus, stalled, unreachable, type Shown } from "../../parts/badge";
import { ConditionText, notable, Notes, Requeue } from "../../parts/conditions";
import { Left, Start } from "../../parts/estimate";
import { inLine } from "../../parts/forecast";
import { places } from "../../parts/gpus";
import { RestartState } from "../../parts/restart";
import { Flag, Headline, mainMetric } from "../../parts/result";
import { Ended, Said } from "../../parts/said";
import { Bar, Spark } from "../../parts/spark";
import { commonFailure, countsOf, countsText, lastChange, StateBar, SweepBest, sweepCounts } from "../../parts/sweep";
import { Time } from "../../parts/time";

/** One line of a list: an experiment, or several from one sweep. */
export type Group = readonly [Experiment, ...Experiment[]];

/** Groups the experiments of each sweep at the position of its first one. */
export const grouped = (list: readonly Experiment[]): Group[] => [...Map.groupBy(list, (e) => e.sweep ?? e.id).values()] as unknown as Group[];

/** Every line has the same parts and the same height, so that late data causes no layout shift. */
function Line({ sign, href, name, right, below, figure }: { sign: Shown; href: string; name: ComponentChildren; right: ComponentChildren; below: ComponentChildren; figure?: ComponentChildren }) {
  return (
    <li class={figure === undefined ? "" : "figured"}>
      <Badge status={sign} bare />
      <a class="clip title name" data-stop href={href}>{name}</a>
      <span class="when">{right}</span>
      <span class="below">{below}</span>
      {figure !== undefined && <span class="figure">{figure}</span>}
    </li>
  );
}

const nameOf = (e: Experiment) => <><span class="muted">#{e.id}</span> {shownName(e)}</>;
const sweepName = (e: Experiment, name = "") => <><span class="muted">{t("queue.sweep", { id: e.sweep! })}</span> {name}</>;

/** The poll interval for curves and wait reasons, in milliseconds. */
const pace = 10_000;

function Curve({ experiment: e, metric }: { experiment: Experiment; metric: string }) {
  const answer = useRead<Comparison>(`/api/metrics?id=${e.id}&key=${encodeURIComponent(metric)}&points=60&training=each`, pace).answer;
  const series = answer?.runs?.[0]?.series?.find((s) => s.key === metric);
  const known = (series?.values ?? []).filter((v) => v !== null);
  const [least, most] = [Math.min(...known), Math.max(...known)];
  const name = t("result.last.of", { metric });
  const last = latest(series ?? e.metrics[metric]!);
  return (
    <>
      {known.length > 0 && <Spark values={known.map((v) => v - least)} most={most - least} points={Math.max(known.length, 2)} label={t("home.curve", { metric, id: e.id })} />}
      <span class="clip" title={`${name} ${last}`}>{name} <b>{last}</b><Flag of={e.result} /></span>
    </>
  );
}

/**
 * A running experiment or sweep, with its curve and remaining time. A sweep shows the curve of its
 * best experiment if that is running, and otherwise of the one that was submitted first.
 */
export function Running({ group }: { group: Group }) {
  const sweep = useSweep(group[0].sweep ?? 0, lastChange(group));
  const e = group.find((x) => x.id === sweep?.best?.id) ?? group[0];
  const metric = mainMetric(e);
  const figure = metric ? <Curve experiment={e} metric={metric} /> : null;
  const stall = group.some(stalled);
  if (e.sweep !== null) {
    return <Line sign={group.some(unreachable) ? "unreachable" : stall ? "stalled" : "running"} href={sweepPage(e.project, e.sweep)} name={sweepName(e, sweep && shownName(sweep))} right={sweep && <Left of={sweep.expected_end} />} figure={figure}
      below={sweep && <><StateBar counts={sweepCounts(sweep, group)} /><span class="clip">{sweep.best && <><SweepBest sweep={sweep} /> · </>}<a class="name" href={`/queue?sweep=${e.sweep}`}>{countsText(sweepCounts(sweep, group), ["unreachable", "running", "paused", "pending", "failed"])}</a></span></>} />;
  }
  const p = e.progress;
  const worst = notable(e)[0];
  const reached = p && (p.epochs > 0 || p.epoch === 0 ? percent(p.fraction) : t("home.epoch", { n: p.epoch }));
  return <Line sign={shownStatus(e)} href={`/runs/${e.id}`} name={nameOf(e)} right={<Left of={e.expected_end} />} figure={figure}
    below={<>{p && !stall && (p.epochs > 0 || p.epoch === 0) && <Bar share={p.fraction} high={2} />}<span class="clip"><RestartState of={e} />{worst ? <ConditionText of={worst} /> : [reached, places(e, devices.value)].filter(Boolean).join(" · ")}</span></>} />;
}

/** A finished experiment or sweep, with its best value or its error line. */
export function Result({ group }: { group: Group }) {
  const e = group[0];
  const sweep = useSweep(e.sweep ?? 0, lastChange(group));
  const failure = commonFailure(group);
  const error = failure && <a class="bad error name" href={`/runs/${failure.id}#error`} title={failure.message}><span class="clip2"><Ended experiment={failure} /></span></a>;
  const right = <span class="muted"><Time at={e.ended_at!} /></span>;
  if (e.sweep !== null) {
    const counts = countsOf(group);
    return <Line sign={counts.completed ? "completed" : counts.failed ? "failed" : shownStatus(e)} href={sweepPage(e.project, e.sweep)} name={sweepName(e, sweep && shownName(sweep))} right={right}
      below={<span class="stacked"><span class="clip"><a class="name" href={`/queue?sweep=${e.sweep}`}>{countsText(counts)}</a>{sweep?.best && <> · <SweepBest sweep={sweep} /></>}{sweep && !sweep.ended_at && ` · ${t("home.goeson")}`}</span>{error}</span>} />;
  }
  const metric = mainMetric(e);
  const took = e.started_at && t("home.took", { time: duration((Date.parse(e.ended_at!) - Date.parse(e.started_at)) / 1000) });
  return <Line sign={shownStatus(e)} href={`/runs/${e.id}`} name={nameOf(e)} right={right} below={error ?? (e.status === "cancelled"
    ? <span class="clip"><Said of={e} field="message" /></span>
    : <span class="clip"><RestartState of={e} />{metric && <><Headline of={e} metric={metric} /> · </>}{[took, e.project].filter(Boolean).join(" · ")}</span>)} />;
}

/** A waiting experiment or sweep, with its queue position, expected start and wait reason. */
export function Waiting({ group, explain }: { group: Group; explain: (id: number) => void }) {
  const e = group[0];
  const sweep = useSweep(e.sweep ?? 0, lastChange(group));
  const x = useRead<Explanation>(`/api/queue/${e.id}/why`, pace, [e.reason, e.status]).answer;
  return <Line sign={shownStatus(e)} href={e.sweep === null ? `/runs/${e.id}` : `/queue?sweep=${e.sweep}`} name={e.sweep === null ? nameOf(e) : sweepName(e, sweep && shownName(sweep))}
    right={e.status === "pending" && <Start of={e} />}
    below={(
      <button type="button" class="clip" title={t("queue.why")} onClick={() => explain(e.id)}>
        {[e.status === "pending" && inLine(positionOf(e)), e.sweep !== null && countsText(countsOf(group))].filter(Boolean).map((s) => `${s} · `)}
        <Requeue of={e} />
        {e.paused ? <Said of={e.paused} field="reason" /> : x ? <Said of={x} field={x.summary ? "summary" : "sentence"} /> : t("queue.why")}
        <Notes of={e} />
      </button>
    )} />;
}
