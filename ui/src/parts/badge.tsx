import type { Experiment } from "../api.gen";
import { t } from "../i18n/i18n";
import { number } from "../lib/format";
import { has } from "./conditions";
import { Icon, type IconName } from "./icon";

export type Status = Experiment["status"];

/** A state as people see it: the cluster counts an unreachable or stalled experiment as running, a paused one as pending, and a trial that was stopped early as cancelled. */
export type Shown = Status | "unreachable" | "stalled" | "paused" | "stopped";

/** Whether an experiment is running without making progress. */
export const stalled = (e: Experiment): boolean => has(e, "stalled");

/** Whether an experiment was last known to run on a machine that is out of contact with the cluster. */
export const unreachable = (e: Experiment): boolean => has(e, "unreachable") || has(e, "frozen");

export const shownStatus = (e: Experiment): Shown => (unreachable(e) ? "unreachable" : stalled(e) ? "stalled" : e.paused ? "paused" : e.stopped_early ? "stopped" : e.status);

const looks: Record<Shown, string> = {
  pending: "muted", running: "busy", completed: "good", failed: "bad", cancelled: "muted", held: "warn", unreachable: "warn", stalled: "warn", paused: "busy", stopped: "muted",
};

/** The state of an experiment: a sign, a word and a colour say the same. */
export function Badge({ status, bare }: { status: Shown; bare?: boolean }) {
  return (
    <span class={`badge ${looks[status]}`}>
      <Icon name={status === "unreachable" ? "warning" : (status as IconName)} size={14} />
      <span class={bare ? "unseen" : ""}>{t(`status.${status}`)}</span>
    </span>
  );
}

const counted: Shown[] = ["running", "paused", "pending", "completed", "failed"];

/** How many experiments of a project are in each state that says something. */
export function Counts({ counts }: { counts: Partial<Record<string, number>> }) {
  return <span class="counts">{counted.map((s) => !!counts[s] && <span key={s} title={t(`status.${s}`)}><Badge status={s} bare /> {number(counts[s]!)}</span>)}</span>;
}
