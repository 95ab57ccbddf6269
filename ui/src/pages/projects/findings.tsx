import { signal } from "@preact/signals";
import type { Analysis, Effect, NextSweep, Ranking, ResultRow } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { number, percent } from "../../lib/format";
import { useKeys } from "../../lib/keys";
import { go, place, setQuery } from "../../lib/router";
import { InterruptedMark } from "../../parts/interrupted";
import { MixedMark } from "./mixed";
import { clonePath } from "./results";
import { Scatter } from "./scatter";
import { formatMeans, setting, type Trait } from "./values";

interface Props {
  analysis: Analysis;
  ranking: Ranking;
  rows: readonly ResultRow[];
  keys: readonly Trait[];
}

/** Outlives the component, so that a change of filter or page does not fold the analysis again. */
const unfolded = signal(place.peek().searchParams.has("by"));

/**
 * The node's analysis of the runs: the best settings, which of them matter, and what to try next.
 * It starts folded to one line, so that the curves come first.
 */
export function Findings({ analysis: a, ranking, rows, keys }: Props) {
  const best = a.groups![0]!;
  const effects = a.effects ?? [];
  const effect = effects.find((e) => e.key === place.value.searchParams.get("by")) ?? effects[0];
  const by = keys.find((x) => x.id === effect?.key);
  const rank = (key: string) => effects.findIndex((e) => e.key === key) + 1 || effects.length + 1;
  const { command, ...hyperparameters } = best.settings as Record<string, unknown>;
  const settings = Object.entries(hyperparameters).sort(([x], [y]) => rank(x) - rank(y));
  const stage = a.outcomes.open > 0 ? "sweeps.best.sofar" : "sweeps.best";
  const title = t(settings.length > 0 ? stage : "sweeps.best.result");
  const metric = t(ranking.goal === "min" ? "projects.min" : "projects.max", { name: ranking.metric });
  const format = formatMeans(a.groups!);
  const n = best.outcomes.completed;
  const failed = rows.filter((e) => e.outcome === "left_out" && e.status === "failed").length;
  const counts = { ...a.outcomes, failed, left_out: a.outcomes.left_out - failed };
  const counted = (["diverged", "failed", "stopped", "open", "left_out"] as const).filter((k) => counts[k] > 0).map((k) => t(k === "failed" ? "count.failed" : `sweeps.count.${k}`, { n: number(counts[k]) }));
  const panels = (
    <div class="insights">
      <section class="winner" aria-labelledby="winner" tabIndex={0}>
        <div class="row small">
          <h2 id="winner">{title}</h2>
          <span class="space" />
          <a href={`/runs/${best.best}`}>#{best.best}</a>
          <a href={clonePath(best.best)}>{t("projects.clone")}</a>
        </div>
        <p class="chips">
          {settings.slice(0, 4).map(([k, v]) => <span key={k} class="clip" title={`${k} ${setting(v)}`}>{k} <b>{setting(v)}</b></span>)}
          {settings.length > 4 && <a href={`/runs/${best.best}`}>{t("others", { n: settings.length - 4 })}</a>}
          {command !== undefined && <code class="clip muted">{setting(command)}</code>}
        </p>
        <p>
          {metric} <b class="best">{format(best.mean)}</b> {best.deviation !== null && `± ${format(best.deviation)}`}{" "}
          <span class="muted">{n > 1 ? t(a.seeds?.length ? "sweeps.mean.seeds" : "sweeps.mean", { n }) : t("sweeps.single")}</span> <MixedMark parts={best.mixed} /> <InterruptedMark n={best.interrupted?.length ?? 0} />
        </p>
        {a.tied && <p class="muted small">{best.mean === a.groups![1]?.mean ? rt("project.tie") : t("sweeps.tied")}</p>}
        <p class="muted small">{[t("sweeps.count.completed", { n: number(a.outcomes.completed) }), ...counted].join(" · ")}</p>
      </section>
      {effect && (
        <section class="effects" aria-labelledby="effects">
          <h2 id="effects" title={t("sweeps.effects.how")}>{t("sweeps.effects")}</h2>
          <ul>{effects.map((e) => <li key={e.key}><EffectRow e={e} on={e === effect} /></li>)}</ul>
          <p class="muted small"><a href="/help/sweeps#hyperparameter-importance">{t("sweeps.how")}</a></p>
        </section>
      )}
      {effect && by && (
        <section class="response" aria-labelledby="response">
          <h2 id="response" class="clip">{t("sweeps.response", { metric, key: effect.key })}</h2>
          <Scatter effect={effect} by={by} rows={rows} ranking={ranking} />
        </section>
      )}
      {a.next && <Next next={a.next} />}
    </div>
  );
  const preview = settings.slice(0, 3).map(([k, v]) => `${k} ${setting(v)}`).join(" · ");
  return (
    <details class="analysis" open={unfolded.value} onToggle={(e) => (unfolded.value = e.currentTarget.open)}>
      <summary>{rt("project.analysis")} {preview && <span class="muted">{title}: {preview}</span>}</summary>
      {panels}
    </details>
  );
}

function Next({ next }: { next: NextSweep }) {
  const path = clonePath(next.experiment, next.set ?? []);
  useKeys([{ keys: "n", text: "sweeps.next.key", run: () => go(path) }]);
  const steps = (next.keys ?? []).map((k) => t(k.edge === "low" ? "sweeps.next.low" : k.edge === "high" ? "sweeps.next.high" : "sweeps.next.refine", { key: k.key, value: setting(k.around) }));
  return (
    <section class="nextsweep" aria-labelledby="nextsweep">
      <h2 id="nextsweep">{rt("project.next")}</h2>
      <p><b>{t("sweeps.next", { what: next.kind === "repeat" ? t("sweeps.next.repeat") : steps.join(", ") })}</b> {next.kind !== "refine" && <span class="muted">{t(next.kind === "repeat" ? "sweeps.next.noise" : "sweeps.next.edge")}</span>}</p>
      <code class="clip muted" title={next.set?.join("\n")}>{next.set?.join("  ")}</code>
      <a class="button" href={path}>{t("sweeps.next.open", { n: next.count })}</a>
    </section>
  );
}

/**
 * The share of the variation that a setting explains, with its interval. A click plots the results
 * over its values.
 */
function EffectRow({ e, on }: { e: Effect; on: boolean }) {
  const name = [e.key, ...(e.with ?? [])].join(" + ");
  const verdict = e.verdict as "matters" | "little" | "unclear" | "unknown";
  return (
    <button type="button" class={`bare ${verdict}`} aria-pressed={on} title={e.with?.length ? t("sweeps.together", { keys: name }) : name} onClick={() => setQuery({ by: e.key })}>
      <span class="clip">{name}</span>
      <span class="share" aria-hidden="true"><i style={{ width: `${e.share * 100}%` }} />{verdict !== "unknown" && <u style={{ left: `${e.low * 100}%`, width: `${(e.high - e.low) * 100}%` }} />}</span>
      <span class="small">{verdict !== "unknown" && <><b>{percent(e.share)}</b> <span class="muted">({Math.round(e.low * 100)}–{Math.round(e.high * 100)})</span></>}</span>
      <span class="small muted">{t(`sweeps.verdict.${verdict}`)}</span>
    </button>
  );
}
