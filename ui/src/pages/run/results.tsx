import type { Detail, Metrics, Result, ResultSource, ResultTable, Value } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { latest, number, value } from "../../lib/format";
import { useRead } from "../../live/read";
import { GoalCaveats } from "../../parts/goal";
import { Fallback, Flag, metricNames, stepOf } from "../../parts/result";
import { chosenValues, ValuesSelect } from "../../parts/values";
import { byImportance, mainCharts } from "./order";

/**
 * Returns a running experiment with the values of its curves, because the summary in the cluster
 * state is updated less often than the charts.
 */
export function withLiveValues(run: Detail, curves: Metrics | null): Detail {
  if (run.status !== "running" || run.training_count) return run;
  const live = (curves?.series ?? []).filter((s) => Object.hasOwn(run.metrics, s.key))
    .map((s): [string, Value] => [s.key, { last: s.last, min: s.least, max: s.most, ...(s.diverged != null && { diverged: s.diverged }) }]);
  return { ...run, metrics: { ...run.metrics, ...Object.fromEntries(live) } };
}

/** Returns the run's result row, unless it has no best value, as after a divergence. */
const rowOf = (run: Detail): Result | null => (run.result?.value != null ? run.result : null);

/** Formats the position of a result row, such as "epoch 3, step 1,200". */
function position(r: Result): string {
  const step = stepOf(r);
  return [
    r.epoch !== null && t("run.epochalone", { epoch: number(r.epoch, 2) }),
    step !== null && t("result.step.n", { n: number(step, 2) }),
  ].filter(Boolean).join(", ");
}

function valueIn(r: Result, name: string): string {
  if (!Object.hasOwn(r.values, name)) return r.partial ? "?" : "–";
  return r.final?.includes(name) ? t("result.final", { value: value(r.values[name]) }) : value(r.values[name]);
}

/** MainValues shows the most important metrics in the page's head. */
export function MainValues({ run, goal }: { run: Detail; goal: string }) {
  const names = mainCharts(metricNames(run), goal).flat().slice(0, 4);
  if (names.length === 0) return null;
  const row = rowOf(run);
  const values = chosenValues(!!row);
  const at = values === "result" ? row : null;
  return (
    <div class="glance mainvalues">
      {values === "best" ? <BestOfEach run={run} names={names} /> : names.map((name) => <Named key={name} name={name} text={at ? valueIn(at, name) : latest(run.metrics[name]!)} />)}
      {(run.result?.diverged || run.result?.mean_of) && <Flag of={run.result} />}
      {at && <Fallback of={at.ranking} />}
      <ValuesSelect ranked={!!row} />
      {at && position(at) && <span class="muted position">{position(at)}</span>}
    </div>
  );
}

/** BestOfEach takes each metric's direction from the server, and shows both extremes without one. */
function BestOfEach({ run, names }: { run: Detail; names: readonly string[] }) {
  const { answer, error } = useRead<ResultTable>(`/api/results?id=${run.id}`, 0, [names.join()]);
  if (!answer && !error) return null;
  const ends = (name: string) => (["min", "max"] as const).filter((end) => (answer?.goals?.[name] ?? end) === end);
  return <>{names.flatMap((name) => ends(name).map((end) => <Named key={`${end}:${name}`} name={t(`projects.${end}`, { name })} text={value(run.metrics[name]![end])} />))}</>;
}

function Named({ name, text }: { name: string; text: string }) {
  return <span class="metric"><span class="muted">{name}</span> <b>{text}</b></span>;
}

/** Results is the table of all metrics: at the best step, at the end, and their extremes. */
export function Results({ run, goal }: { run: Detail; goal: string }) {
  const names = byImportance(metricNames(run), goal);
  if (names.length === 0) return null;
  const row = rowOf(run);
  const heads = [...(row ? [t("result.values.result")] : []), t("last"), t("run.min"), t("run.max")];
  const cells = (name: string, v: Value) => [...(row ? [valueIn(row, name)] : []), latest(v), value(v.min), value(v.max)];
  return (
    <section class="part results">
      <h2>{t("run.results")}<Flag of={run.result} /></h2>
      <table class="plain">
        <thead><tr><th scope="col">{t("run.metric")}</th>{heads.map((text) => <th key={text} scope="col" class="right">{text}</th>)}</tr></thead>
        <tbody>
          {names.map((name) => <tr key={name}><th scope="row">{name}</th>{cells(name, run.metrics[name]!).map((text, i) => <td key={i} class="right">{i === 0 ? <b>{text}</b> : text}</td>)}</tr>)}
        </tbody>
      </table>
      {row && <p class="muted small">{[t(row.ranking.goal === "min" ? "projects.min" : "projects.max", { name: row.ranking.metric }), position(row)].filter(Boolean).join(": ")}{row.partial && ` · ? ${t("result.unknown")}`}</p>}
      {row?.source && <Source run={run} of={row.source} />}
      {row?.ranking.guessed && (
        <p class="muted small">
          {rt("goal.guessed", { metric: row.ranking.metric })} <a href={`/projects/${encodeURIComponent(run.project)}`}>{rt("goal.choose")}</a>
          {row.source?.file === "output" && ` ${rt("goal.teach")}`}
        </p>
      )}
      <GoalCaveats of={row?.ranking} look="small" />
    </section>
  );
}

/** Source links to the line of the log, or to the file, that the result was read from. */
function Source({ run, of }: { run: Detail; of: ResultSource }) {
  const log = `/runs/${run.id}?tab=log&attempt=${of.attempt}`;
  const file = `/api/queue/${run.id}/files/${of.file.split("/").map(encodeURIComponent).join("/")}?attempt=${of.attempt}`;
  const link = of.line ? <a href={`${log}#L${of.line}`}>{rt("source.line", { n: String(of.line) })}</a>
    : of.file === "output" ? <a href={log}>{t("run.log")}</a>
    : run.attempts?.some((a) => a.logs?.includes(of.file)) ? <a href={`${log}&log=${encodeURIComponent(of.file)}`}>{of.file}</a>
    : <a href={file} download>{of.file}</a>;
  return <p class="small source"><span class="muted">{rt("source.from")}</span> {link}{of.text && <samp class="mono">{of.text}</samp>}</p>;
}
