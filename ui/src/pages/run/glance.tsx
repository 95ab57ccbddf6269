import { useEffect, useMemo } from "preact/hooks";
import type { Detail, MediaSeries, Metrics } from "../../api.gen";
import { Charts, type Run } from "../../charts/charts";
import { t } from "../../i18n/i18n";
import { mt } from "../../i18n/media";
import type { useRead } from "../../live/read";
import { logFiles } from "../../log/files";
import { LastLines } from "../../log/last";
import { baseName, stepName, useMedia } from "../../media/data";
import { FileView } from "../../media/file";
import { newestSeries } from "../../media/newest";
import { shownName } from "../../lib/label";

/** How long the page waits for all its parts, so that they appear together. */
const patience = 1500;
/** The number of charts above the other cards, until the user asks for more. */
const mostCharts = 6;

/** The run's curves without their points, or the error that prevented reading them. */
export type Known = ReturnType<typeof useRead<Metrics>>;

/**
 * A run's progress: its charts, the last output lines and the newest image. The charts are those of
 * one attempt, or of all if attempt is 0. ready is called once they are laid out.
 */
export function Glance({ run, goal, known, attempt, ready }: { run: Detail; goal: string; known: Known; attempt: number; ready: () => void }) {
  const running = run.status === "running";
  const media = useMedia({ id: run.id });
  const settled = [known, media].every((x) => x.answer || x.error);
  useEffect(() => {
    const timer = setTimeout(ready, settled ? 0 : patience);
    return () => clearTimeout(timer);
  }, [settled]);

  const picture = newestSeries(media.answer?.series, ["image", "video"]);
  const drawn = drawnOf(run);
  const runs = useMemo(() => drawn, [JSON.stringify(drawn)]);
  const source = attempt > 0 ? { attempt } : { first: { runs: known.answer ? [known.answer] : [], smoothing: 0 } };
  // Stored with a failed run, even without its files.
  const tail = !running && run.tail.trim() ? run.tail : null;
  const lines = tail !== null || (!!run.started_at && !run.files_deleted);
  return (
    <>
      {!!(known.answer || known.error) && <Charts runs={runs} legend={runs.length > 1} goal={goal} most={mostCharts} {...source} />}
      {(lines || picture) && (
        <div class="glances">
          {lines && (
            <section class="part output">
              <header><h2>{t("run.tail")}</h2><a href="?tab=log">{t("run.wholelog")}</a></header>
              <LastLines id={run.id} attempt={run.attempt} files={logFiles(run, run.attempt)} ended={tail} />
            </section>
          )}
          {picture && <Newest id={run.id} series={picture} />}
        </div>
      )}
    </>
  );
}

/** Returns the lines of a chart: the run, or each of its several trainings. */
function drawnOf(run: Detail): Run[] {
  const whole = { id: run.id, name: shownName(run), color: 0, running: run.status === "running" };
  if (!run.training_count || !run.trainings) return [{ ...whole, start: run.started_at }];
  return run.trainings.map((x, color) => ({ ...whole, training: x.number, name: x.label, color }));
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
