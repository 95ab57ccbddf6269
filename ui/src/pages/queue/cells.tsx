import type { Experiment } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { age, duration, exactly, now, percent } from "../../lib/format";
import { devices } from "../../live/live";
import { Badge, shownStatus, stalled, unreachable } from "../../parts/badge";
import { ConditionText, notable, Notes, Requeue } from "../../parts/conditions";
import { Left, Start } from "../../parts/estimate";
import { places } from "../../parts/gpus";
import { RestartState } from "../../parts/restart";
import { Headline, mainMetric } from "../../parts/result";
import { Ended, Said } from "../../parts/said";
import { Bar } from "../../parts/spark";
import { briefReason } from "./reason";

const arrows = { urgent: "⇈", high: "↑", low: "↓" };

/** The priority of an unfinished experiment, unless it is normal. */
export function Priority({ experiment: { priority, ended_at } }: { experiment: Experiment }) {
  if (priority === "normal" || ended_at) return null;
  return <span class="priority" data-priority={priority} title={t("queue.priority")}><span aria-hidden="true">{arrows[priority]}</span>{t(`queue.priority.${priority}`)}</span>;
}

/** An experiment's status. fresh marks a failure not yet seen in this browser. */
export function State({ experiment: e, fresh }: { experiment: Experiment; fresh?: boolean }) {
  const isProgressing = e.status === "running" && !stalled(e);
  const p = isProgressing || e.paused ? e.progress : null;
  // With a bar and a priority, the cell has no room for the name of the status.
  const hasBar = (!unreachable(e) && !!p) || !!e.transfer;
  return (
    <span class="state">
      <Badge status={shownStatus(e)} bare={hasBar && e.priority !== "normal"} />
      {e.transfer && <><Bar share={e.transfer.fraction} high={2} /><span>{percent(e.transfer.fraction)}</span></>}
      {p && p.epochs === 0 && p.epoch > 0 && <span>{t("run.epochalone", { epoch: p.epoch })}</span>}
      {p && (p.epochs > 0 || p.epoch === 0) && <><Bar share={p.fraction} high={2} /><span>{percent(p.fraction)}</span></>}
      <Priority experiment={e} />
      {fresh && <span class="tag">{t("queue.new.row")}</span>}
    </span>
  );
}

/** When a waiting experiment starts, why it is in the queue again, and what it waits for. */
export function WaitReason({ experiment: e }: { experiment: Experiment }) {
  return (
    <>
      {e.status === "pending" && <><Start of={e} /> · </>}
      <Requeue of={e} />
      {e.paused ? <Said of={e.paused} field="reason" /> : briefReason(e) ?? (e.reason ? <Said of={e} field="reason" /> : t("queue.why"))}
      <Notes of={e} />
    </>
  );
}

/** The main detail for an experiment's status: where it runs, why it waits, or how it ended. */
export function Where({ experiment: e, why }: { experiment: Experiment; why: () => void }) {
  if (e.hidden && e.status !== "running") return <span class="muted clip2"><Said of={e} field="message" /></span>;
  const metric = mainMetric(e);
  const attempts = e.attempt - (e.continues?.attempt ?? 0);
  const details = <span class="muted">{metric && <> · <Headline of={e} metric={metric} /></>}{!metric && e.training_count && ` · ${t("result.trainings", { n: e.training_count })}`}{attempts > 1 + e.pauses && ` · ${t("queue.attempts", { n: attempts })}`}{e.pauses > 0 && ` · ${t("queue.pauses", { n: e.pauses })}`}</span>;
  const conditions = notable(e);
  const onSchedule = conditions.every((c) => c.type === "warning");
  switch (e.status) {
    case "running":
      return <span class="clip2"><RestartState of={e} />{places(e, devices.value)}{e.cancelling ? ` · ${t("queue.cancelling")}` : onSchedule && <> · <Left of={e.expected_end} /></>}<Notes of={e} />{details}</span>;
    case "pending": case "held":
      return <button type="button" class="why" title={`${t("queue.why")} ${said(e, "reason")}`} onClick={why}><span class="clip2"><WaitReason experiment={e} /></span></button>;
    case "failed":
      return <a class="bad" href={`/runs/${e.id}#error`} title={[said(e, "message"), t("log.see")].filter(Boolean).join("\n")}><span class="clip2"><Ended experiment={e} /><Notes of={e} /></span></a>;
  }
  const worst = conditions[0];
  if (worst) return <a class="warn" href={`/runs/${e.id}`} title={said(worst, "message")}><span class="clip2"><ConditionText of={worst} /></span></a>;
  return <span class="muted clip2"><RestartState of={e} />{(e.status === "completed" || !e.message) && e.node ? e.node : <Said of={e} field="message" />}{details}</span>;
}

/** How long an experiment has been waiting or running, or how long ago it finished. */
export function Age({ experiment: e }: { experiment: Experiment }) {
  const since = e.ended_at ?? ((e.status === "running" && e.started_at) || e.created_at);
  return <span class="muted" title={exactly(since)}>{age(since)}</span>;
}

/** How long an experiment has run, or a dash if it has not started. */
export function took(e: Experiment): string {
  return e.started_at ? duration(((e.ended_at ? Date.parse(e.ended_at) : now.value) - Date.parse(e.started_at)) / 1000) : "–";
}
