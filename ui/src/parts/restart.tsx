import type { Experiment } from "../api.gen";
import { said, t } from "../i18n/i18n";

/** The state of a run's restart in a list, unless it has resumed without a doubt. */
export function RestartState({ of: e }: { of: Experiment }) {
  const r = e.restart;
  if (!r?.doubtful || (e.status !== "running" && e.status !== "completed")) return null;
  return <><span class="warn" title={said(r, "sentence")}>{t(`restart.${r.state as "resumed" | "restarted" | "started_over"}`)}</span> · </>;
}
