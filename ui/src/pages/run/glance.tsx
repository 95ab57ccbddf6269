import { useEffect, useMemo, useState } from "preact/hooks";
import type { Detail, MediaSeries, Metrics } from "../../api.gen";
import type { Line } from "../../charts/data";
import { sourceOf } from "../../charts/export";
import type { View } from "../../charts/settings";
import { t } from "../../i18n/i18n";
import { mt } from "../../i18n/media";
import { useRead } from "../../live/read";
import { LastLines } from "../../log/last";
import { baseName, stepName, useMedia } from "../../media/data";
import { FileView } from "../../media/file";
import { newestSeries } from "../../media/newest";
import { Skeleton } from "../../parts/skeleton";
import { mainCharts } from "./order";
import { LegendChart, systemCharts, useHistory } from "./system";

/** How long the page waits for all its parts, so that they appear together. */
const patience = 1500;
const high = 190;

/** The run's curves without their points, or the error that prevented reading them. */
export type Known = ReturnType<typeof useRead<Metrics>>;

/**
 * A run's progress: the main curves, the newest image, the last output lines and the GPU usage.
 * ready is called once they are laid out.
 */
export function Glance({ run, goal, known, ready }: { run: Detail; goal: string; known: Known; ready: () => void }) {
  const running = run.status === "running";
  const media = useMedia({ id: run.id });
  const system = useHistory(run, "points=200");
  const settled = [known, media, system].every((x) => x.answer || x.error);
  useEffect(() => {
    const timer = setTimeout(ready, settled ? 0 : patience);
    return () => clearTimeout(timer);
  }, [settled]);

  const series = known.answer?.series ?? [];
  const picture = newestSeries(media.answer?.series, ["image", "video"]);
  const charts = mainCharts(series.map((s) => s.key), goal).slice(0, picture ? 2 : 3);
  const start = run.attempts?.at(-1)?.started_at ?? null;
  const use = useMemo(() => system.answer && systemCharts(system.answer, start).find((c) => c.id === "gpu" || c.id === "cpu"), [system.answer, start, t("run.sys.gpu")]);
  const [zoom, mark] = useState<View["zoom"]>(null);
  // Stored with a failed run, even without its files.
  const tail = !running && run.tail.trim() ? run.tail : null;
  const lines = tail !== null || (!!run.started_at && !run.files_deleted);
  return (
    <>
      {(charts.length > 0 || picture) && (
        <div class="glances">
          {charts.map((names) => <Curves key={names.join()} id={run.id} names={names} count={series.reduce((sum, s) => sum + (names.includes(s.key) ? s.count : 0), 0)} />)}
          {picture && <Newest id={run.id} series={picture} />}
        </div>
      )}
      {(lines || use) && (
        <div class="glances below">
          {lines && (
            <section class="part output">
              <header><h2>{t("run.tail")}</h2><a href="?tab=log">{t("run.wholelog")}</a></header>
              <LastLines id={run.id} attempt={run.attempt} ended={tail} />
            </section>
          )}
          {use && <LegendChart {...use} high={high} view={{ ...plain, axis: "relative", zoom }} onZoom={mark} />}
        </div>
      )}
    </>
  );
}

const plain: View = { axis: "step", logX: false, logY: false, smoothing: 0, calm: false, zoom: null };

/**
 * Several metrics in one chart. It refetches whenever count, the number of their values, increases.
 */
function Curves({ id, names, count }: { id: number; names: readonly string[]; count: number }) {
  const { answer } = useRead<Metrics>(`/api/queue/${id}/metrics?points=300&${names.map((n) => `key=${encodeURIComponent(n)}`).join("&")}`, 0, [count]);
  const [zoom, mark] = useState<View["zoom"]>(null);
  const lines = useMemo(() => names.flatMap((name, color): Line[] => {
    const points = answer?.series?.find((s) => s.key === name);
    return points ? [{ id: name, name, color, points, source: sourceOf(id, name) }] : [];
  }), [answer]);
  if (!answer) return <div class="legended waits"><Skeleton rows={6} /></div>;
  return <LegendChart title={names.join(" · ")} lines={lines} high={high} view={{ ...plain, zoom }} onZoom={mark} />;
}

function Newest({ id, series }: { id: number; series: MediaSeries }) {
  const file = series.newest;
  const view = <FileView kind={series.kind} from={{ id }} file={file} size={768} />;
  return (
    <section class="part latest">
      <header>
        <h2 class="clip" title={file.path}>{mt("media.newest")}</h2>
        <span class="muted clip">{series.axis ? stepName(series.axis, file.step) : baseName(file.path)}</span>
        <a href="?tab=media">{mt("media.all")}</a>
      </header>
      {series.kind === "image" ? <a class="newest" href="?tab=media" tabIndex={-1}>{view}</a> : <div class="newest">{view}</div>}
    </section>
  );
}
