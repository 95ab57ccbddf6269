import type { ComponentType } from "preact";
import type { Preview, Search, SearchAnswer, SearchRange } from "../api.gen";
import { t } from "../i18n/i18n";
import { number, value } from "../lib/format";
import { useRead } from "../live/read";
import { Fallback, Flag } from "./result";
import { Said } from "./said";

const pace = 3000;

function rangeText(r: SearchRange): string {
  if (r.choices?.length) return r.choices.join(", ");
  return [
    t(r.integer ? "trials.range.whole" : "trials.range", { min: r.min, max: r.max }),
    r.step > (r.integer ? 1 : 0) && t("trials.range.step", { step: r.step }),
    r.log && t("trials.range.log"),
  ].filter(Boolean).join(", ");
}

function metricText(s: Search): string {
  if (!s.metric) return t("trials.metric.later");
  const text = t(s.goal === "min" ? "trials.metric.min" : "trials.metric.max", { metric: s.metric });
  return s.guessed ? t("trials.metric.guessed", { text }) : text;
}

function stopText(s: Search): string {
  if (s.stop === "none") return t("trials.stop.none");
  if (s.fallback) return t("trials.stop.diverged");
  return s.stop === "halving" ? t("trials.stop.halving", { factor: s.factor }) : t("trials.stop.median");
}

/** A search's configuration: its sampling method, its ranges, and its early stopping rule. */
function Plan({ of: s }: { of: Search }) {
  const method = s.random_trials < s.trials ? t("trials.method.tpe", { n: s.random_trials }) : t("trials.method.random");
  return (
    <dl class="search-plan">
      <dt>{t("trials.method")}</dt>
      <dd>{method}{s.max_parallel > 0 && s.max_parallel < s.trials && ` · ${t("trials.parallel", { n: s.max_parallel })}`}</dd>
      <dt>{t("trials.metric")}</dt>
      <dd>{metricText(s)}<Fallback of={s} /></dd>
      <dt>{t("trials.stop")}</dt>
      <dd>{stopText(s)}</dd>
      {s.ranges?.map((r) => [<dt key={r.key} class="mono">{r.key}</dt>, <dd>{rangeText(r)}</dd>])}
    </dl>
  );
}

/** How many trials have reached each check, and how many of them were stopped there. */
function Checks({ of: s }: { of: Search }) {
  const reached = s.checks?.filter((c) => c.reached > 0) ?? [];
  if (!reached.length) return null;
  return (
    <table class="search-checks">
      <thead>
        <tr><th scope="col">{t("trials.check")}</th><th scope="col">{t("trials.check.reached")}</th><th scope="col">{t("trials.check.stopped")}</th></tr>
      </thead>
      <tbody>
        {reached.map((c) => <tr key={c.values}><th scope="row">{number(c.values)}</th><td>{c.reached}</td><td>{c.stopped}</td></tr>)}
      </tbody>
    </table>
  );
}

/**
 * The progress of a sweep's search, in one line that expands to its plan. It renders nothing for a
 * grid.
 */
export function SearchStatus({ sweep, action: Action }: { sweep: number; action: ComponentType<{ of: Search; changed: () => void }> }) {
  const { answer, again } = useRead<SearchAnswer>(`/api/queue/${sweep}/search`, pace);
  const s = answer?.search;
  if (!s) return null;
  const count = (status: "pending" | "running" | "held") => s.counts?.[status] ?? 0;
  const facts = [
    t("trials.done", { done: s.trials - count("pending") - count("running") - count("held"), n: s.trials }),
    s.stop !== "none" && t("trials.stopped", { n: s.stopped_early }),
    t("trials.seed", { seed: s.seed ?? "" }),
  ];
  return (
    <div class="search-status">
      <details>
        <summary><b>{t("trials")}</b> {facts.filter(Boolean).join(" · ")}</summary>
        <div class="search-more">
          <Plan of={s} />
          <Checks of={s} />
        </div>
        <p class="muted">
          {s.best && <><a href={`/runs/${s.best.id}`}>{t("trials.best", { id: s.best.id, metric: s.metric, value: value(s.best.value) })}</a><Flag of={s.best} />{" · "}</>}
          <a href="/help/sweeps#search">{t("trials.help")}</a>
        </p>
      </details>
      <Action of={s} changed={again} />
      {s.warning && <p class="warn" role="status"><Said of={s} field="warning" /></p>}
    </div>
  );
}

/**
 * The search that a submission would create, shown above the first trials of its preview. It
 * renders nothing for a grid.
 */
export function SearchPreview({ preview: { search: s } }: { preview: Preview }) {
  if (!s) return null;
  return (
    <div class="search-status">
      <Plan of={s} />
      <p class="muted">{s.seed === null ? t("trials.preview.examples") : t("trials.preview.seeded", { seed: s.seed })}</p>
    </div>
  );
}
