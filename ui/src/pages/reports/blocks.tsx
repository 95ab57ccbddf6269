import { signal } from "@preact/signals";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Comparison, ReportBlock, ReportPicturesAnswer, ReportRun, ResultTable } from "../../api.gen";
import type { Line } from "../../charts/data";
import type { Direction } from "../../charts/focus";
import { LineChart } from "../../charts/line";
import { Sign } from "../../charts/readout";
import type { View } from "../../charts/settings";
import { byTraining, curvesOf, keyOf, runIDs } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { useRead } from "../../live/read";
import { Badge } from "../../parts/badge";
import { Means } from "../../parts/means";
import { Flag } from "../../parts/result";
import { Refusal, Said } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";

/** The poll interval of a report, in milliseconds. */
export const pace = 5000;

const idsOf = (runs: readonly ReportRun[]) => runIDs(runs).sort((a, b) => a - b).join(",");

/**
 * Fetches data for the experiments of a block. It polls while one is running, and fetches once more
 * when it finishes.
 */
function useOfRuns<T>(path: string, runs: readonly ReportRun[]): { answer: T | null; error: unknown } {
  const [failed, fail] = useState(false);
  const read = useRead<T>(path, failed || runs.some((r) => r.status === "running") ? pace : 0, [runs.filter((r) => r.status === "running").length]);
  useEffect(() => fail(!!read.error), [read.error]);
  const last = useRef(read.answer); // retained until the next response, to avoid flicker
  last.current = read.answer ?? last.current;
  return { answer: last.current, error: read.error };
}

/**
 * A chart, table or pictures block. If steady is set, the order of its experiments is frozen while
 * it is hovered or focused.
 */
export function Block({ block: newest, steady }: { block: ReportBlock; steady: boolean }) {
  const box = useRef<HTMLDivElement>(null);
  const shown = useRef(newest);
  const [, redraw] = useState(0);
  const order = (b: ReportBlock) => b.runs?.map((r) => r.id).join();
  if (!steady || order(newest) === order(shown.current) || !box.current?.matches(":hover, :has(:focus-visible)")) shown.current = newest;
  const b = shown.current;
  const runs = b.runs ?? [];
  const catchUp = () => b !== newest && setTimeout(() => redraw((n) => n + 1));
  return (
    <div ref={box} class="report-block" data-kind={b.kind} data-line={b.line} onPointerLeave={catchUp} onFocusOut={catchUp}>
      {b.title && <p class="report-caption">{b.title}</p>}
      {b.problems?.length ? (
        <div class="report-mistake">{b.problems.map((p, i) => <p key={i}><b>{t("reports.line", { line: p.line })}</b> <Said of={p} field="message" /></p>)}</div>
      ) : b.means ? <Means table={b.means} /> : runs.length > 0 && (b.kind === "chart" ? <Charts block={b} runs={runs} /> : b.kind === "table" ? <RunTable block={b} runs={runs} /> : <Pictures block={b} runs={runs} />)}
      {b.notes?.map((_, i) => <p key={i} class="muted small"><Said of={b} field={`notes.${i}`} /></p>)}
    </div>
  );
}

function RunLink({ run }: { run: ReportRun }) {
  return <a href={`/runs/${run.id}`}>{run.label ?? run.name} <span class="muted small">#{keyOf(run)}</span><Flag of={{ diverged: run.diverged, failed: run.status === "failed" }} /></a>;
}

interface Props { block: ReportBlock; runs: readonly ReportRun[] }

function Charts({ block: b, runs }: Props) {
  return b.metrics?.length ? <Curves block={b} runs={runs} metrics={b.metrics} /> : <p class="muted">{t("reports.nometrics")}</p>;
}

function Curves({ block: b, runs, metrics }: Props & { metrics: readonly string[] }) {
  const keys = [...metrics, ...(b.x === "epoch" ? ["epoch"] : [])].map((key) => `&key=${encodeURIComponent(key)}`).join("");
  const { answer, error } = useOfRuns<Comparison>(`/api/metrics?id=${idsOf(runs)}&training=each&points=400&smoothing=${b.smoothing ?? 0}${keys}`, runs);
  const lit = useMemo(() => signal<Line["id"] | null>(null), []);
  const [zoom, setZoom] = useState<View["zoom"]>(null);
  useEffect(() => setZoom(null), [b.x, b.log_x]);
  const [focus, setFocus] = useState(false);
  const results = useRead<ResultTable>(`/api/results?id=${idsOf(runs)}`, 0).answer;
  const direction = (metric: string) => (results?.ranking?.metric === metric ? results.ranking.goal : results?.goals?.[metric]) as Direction | undefined;
  const view: View = { axis: b.x === "time" ? "relative" : b.x === "epoch" ? "epoch" : "step", logX: !!b.log_x, logY: !!b.log_y, smoothing: b.smoothing ?? 0, calm: false, focus, zoom };
  const curves = useMemo(() => byTraining(answer?.runs ?? []), [answer]);
  const lines = useMemo(() => metrics.map((metric) => runs.flatMap((r): Line[] => {
    const series = curvesOf(curves, r)?.series ?? [];
    const points = series.find((s) => s.key === metric);
    const start = r.started_at ? Date.parse(r.started_at) / 1000 : undefined;
    return points?.steps ? [{ id: keyOf(r), name: `#${keyOf(r)} ${r.label ?? r.name}`, color: r.color, points, start, epochs: series.find((s) => s.key === "epoch") }] : [];
  })), [answer, keys, JSON.stringify(runs)]);
  const away = answer?.runs?.find((m) => m.error);
  return (
    <>
      <div class="report-charts">
        {metrics.map((metric, i) => (answer || error
          ? <LineChart key={metric} title={metric} lines={lines[i]!} view={view} onZoom={setZoom} lit={lit} high={220} direction={direction(metric)} onUnfocus={() => setFocus(false)}
              extra={!focus && direction(metric) && <button type="button" class="link small" title={rt("chart.focus.why")} onClick={() => setFocus(true)}>{rt("chart.focus")}</button>} />
          : <Skeleton key={metric} height={260} />))}
      </div>
      <ul class="report-legend">
        {runs.map((r) => (
          <li key={keyOf(r)} class={lit.value === keyOf(r) ? "lit" : ""} onPointerEnter={() => (lit.value = keyOf(r))} onPointerLeave={() => (lit.value = null)}
            onFocusIn={() => (lit.value = keyOf(r))} onFocusOut={() => (lit.value = null)}><Sign color={r.color} /><RunLink run={r} /></li>
        ))}
        {runs.length > 1 && <li><a class="report-compare" href={`/compare?id=${runIDs(runs).join(",")}`}>{t("reports.compare")}</a></li>}
      </ul>
      {!!error && <p class="warn small"><Refusal error={error} silent={t("reports.silent")} /></p>}
      {away && <p class="warn small">#{away.experiment}: <Said of={away} field="error" /></p>}
    </>
  );
}

function RunTable({ block: b, runs }: Props) {
  const columns = b.columns ?? [];
  return (
    <div class="report-wide" tabIndex={0}>
      <table>
        <thead><tr><th scope="col">{t("reports.experiment")}</th>{columns.map((c, i) => <th key={i} scope="col" data-kind={c.kind}><Said of={c} field="title" /></th>)}</tr></thead>
        <tbody>
          {runs.map((r) => (
            <tr key={keyOf(r)}>
              <th scope="row"><RunLink run={r} /></th>
              {r.cells?.map((cell, i) => (
                <td key={i} data-kind={columns[i]!.kind}>
                  {columns[i]!.kind !== "status" ? (cell.best ? <strong>{cell.text}</strong> : cell.text) : r.stopped_early ? <span class="muted">{t("reports.stopped")}</span> : <Badge status={r.status} />}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** An image of an experiment, linked to its full size. */
export function Picture({ run, path, alt, size, attempt = 0, version = "" }: { run: number; path: string; alt: string; size: number; attempt?: number; version?: string }) {
  const address = `/api/queue/${run}/view/${path.split("/").map(encodeURIComponent).join("/")}?attempt=${attempt}`;
  const src = `${address}&size=${size}${version && `&version=${encodeURIComponent(version)}`}`;
  const [broken, set] = useState("");
  if (broken === src) return <span class="warn small">{t("reports.nopicture", { path, id: run })}</span>;
  return <a href={address} target="_blank"><img src={src} alt={alt} loading="lazy" onError={() => set(src)} /></a>;
}

export const picturesPath = (runs: readonly ReportRun[], count = 1, files = ""): string => `/api/reports/pictures?id=${idsOf(runs)}&limit=${count}&files=${encodeURIComponent(files)}`;

function Pictures({ block: b, runs }: Props) {
  const { answer, error } = useOfRuns<ReportPicturesAnswer>(picturesPath(runs, b.count, b.files), runs);
  return (
    <>
      <div class={`report-samples ${b.count === 1 ? "single" : ""}`}>
        {runs.map((r) => {
          const found = answer?.runs?.find((x) => x.experiment === r.id);
          return (
            <div key={r.id}>
              <p class="clip"><RunLink run={r} /></p>
              <div class="report-strip" aria-busy={!found && !error}>
                {found?.pictures?.map((f) => (
                  <figure key={f.path}>
                    <Picture run={r.id} path={f.path} alt={`${r.name}: ${f.path}`} size={512} attempt={f.attempt} version={f.modified_at} />
                    <figcaption class="muted small clip" title={f.path}>{f.path}</figcaption>
                  </figure>
                ))}
                {found?.note && <p class="muted small"><Said of={found} field="note" /></p>}
              </div>
            </div>
          );
        })}
      </div>
      {!!error && <p class="warn small"><Refusal error={error} silent={t("reports.silent")} /></p>}
    </>
  );
}
