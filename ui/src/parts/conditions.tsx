import type { Condition, Experiment } from "../api.gen";
import { said } from "../i18n/i18n";
import { Said } from "./said";

/** Whether an experiment has a condition of a type. */
export const has = (e: Experiment, type: string): boolean => !!e.conditions?.some((c) => c.type === type);

/** The message of a condition, in the color of its severity. */
export function ConditionText({ of: c }: { of: Condition }) {
  return <span class={c.severity === "info" ? "" : "warn"} title={c.remedy && said(c, "remedy")}><Said of={c} field="message" /></span>;
}

/** Why a pending experiment is in the queue again, to precede other text in a row. That is an outage until the next attempt starts. */
export function Requeue({ of: e }: { of: Experiment }) {
  const c = e.conditions?.find((x) => x.type === "requeued" || (x.type === "outage" && x.severity === "warning"));
  return c ? <><ConditionText of={c} /> · </> : null;
}

/** The types that a row shows in its own way or leaves to the run's page. */
const notInRows = ["requeued", "restart", "outage", "loader_wait"];

const rank = (c: Condition) => ["warning", "error"].indexOf(c.severity);

/** The conditions that a row of a list shows, the most severe first. */
export const notable = (e: Experiment): Condition[] => (e.conditions ?? []).filter((c) => !notInRows.includes(c.type)).sort((a, b) => rank(b) - rank(a));

/** The notable conditions of an experiment, to follow other text in a row. */
export function Notes({ of: e }: { of: Experiment }) {
  return <>{notable(e).map((c) => <span key={c.type} title={said(c, "message")}> · <ConditionText of={c} /></span>)}</>;
}
