import { useState } from "preact/hooks";
import type { Experiment, MediaSeries, Queue } from "../api.gen";
import { t } from "../i18n/i18n";
import { mt } from "../i18n/media";
import { number } from "../lib/format";
import { go } from "../lib/router";
import { useRead } from "../live/read";
import { Empty } from "../parts/empty";
import { MenuButton } from "../parts/menu";
import { Refusal, Said } from "../parts/said";
import { Skeleton } from "../parts/skeleton";
import { seriesName, stepName, useFiles, useMedia, type Source } from "./data";
import { Picture } from "./file";
import { placeOf, StepSlider, type Steps } from "./slider";
import { Tile } from "./tile";
import { Pager, Viewer } from "./viewer";

/** The number of series shown initially, and added by each click on "more". */
const atOnce = 8;

/** The number of experiments offered for a comparison: those of the same sweep, then the newest. */
const offered = 30;

/** All the media that an experiment has written. Its images can be compared within its project. */
export function Gallery({ from, project, sweep }: { from: Source; project: string; sweep: number | null }) {
  const { answer, error } = useMedia(from);
  const started = useRead<Queue>(`/api/queue?project=${encodeURIComponent(project)}&status=running,completed,failed,cancelled&limit=500&sort=-id`, 0).answer?.experiments ?? [];
  const sibling = (e: Experiment): number => Number(sweep !== null && e.sweep === sweep);
  const others = started.filter((e) => e.id !== from.id && e.attempt > 0 && !e.hidden).sort((a, b) => sibling(b) - sibling(a)).slice(0, offered);
  const [shown, show] = useState(atOnce);
  const all = answer?.series ?? [];
  if (!error && (!answer || (answer.listing && all.length === 0))) return <div class="pane"><Skeleton height={280} /></div>;
  if (all.length === 0) {
    return (
      <Empty title={error ? <Refusal error={error} silent={mt("media.away")} /> : answer?.note ? <Said of={answer} field="note" /> : mt("media.none")}>
        {!error && <p class="muted">{mt("media.how")} <code>samples/epoch_012.png</code></p>}
      </Empty>
    );
  }
  return (
    <div class="pane gallery">
      {answer!.note && <p class="warn"><Said of={answer!} field="note" /></p>}
      {all.slice(0, shown).map((s) => <Series key={s.id} from={from} series={s} others={others} />)}
      {all.length > shown && <p><button type="button" onClick={() => show(shown + atOnce)}>{mt("media.more.series", { n: number(all.length - shown) })}</button></p>}
      {answer!.listing && <p class="muted" role="status">{mt("media.listing")}</p>}
      {!!error && <p class="warn" role="alert"><Refusal error={error} silent={mt("media.away")} /></p>}
    </div>
  );
}

/** Tiles per page. Players and tables cost more than thumbnails. */
const pageOf = (kind: string) => ({ image: 48, video: 6, table: 4 })[kind] ?? 12;

/** The samples of a series at one step, and the chosen sample across all steps. */
function Series({ from, series, others }: { from: Source; series: MediaSeries; others: readonly Experiment[] }) {
  const [step, choose] = useState<number | null>(null);
  const [chosen, turn] = useState(0);
  const [open, setOpen] = useState(false);
  const steps: Steps = { axis: series.axis, steps: series.steps ?? [], step, choose };
  const perPage = pageOf(series.kind);
  const page = Math.floor(chosen / perPage);
  const { answer, error } = useFiles(from, series, { step: steps.steps[placeOf(steps)], offset: page * perPage, limit: perPage });
  const files = answer?.files ?? [];
  const pages = Math.ceil((answer?.total ?? 0) / perPage);
  if (page > 0 && page >= pages) turn(0); // this step has fewer samples
  const at = Math.min(chosen % perPage, files.length - 1);
  const few = series.sample_count <= 4;
  const compare = (other: Experiment): void => {
    const query = new URLSearchParams({ media: series.id, sample: files[at]?.sample ?? "", ...(step !== null && { at: String(step) }), full: "1" });
    go(`/compare?id=${from.id},${other.id}&${query}`);
  };
  return (
    <section class="series" data-series={series.id}>
      <header class="row">
        <h2>{seriesName(series)}</h2>
        <span class="muted">{mt(`media.count.${series.kind as "image"}`, { n: number(series.files) })}</span>
        <StepSlider {...steps} />
        {pages > 1 && <Pager of="page" at={page} count={pages} move={(by) => turn(((page + by + pages) % pages) * perPage)} />}
        {series.kind === "image" && others.length > 0 && (
          <MenuButton label={t("run.with")} class="enlarge" items={() => others.map((e) => ({ text: `#${e.id} ${e.name}`, run: () => compare(e) }))}>{t("run.with")}</MenuButton>
        )}
      </header>
      {!!error && <p class="warn" role="alert"><Refusal error={error} silent={mt("media.away")} /></p>}
      <div class={`tiles is-${series.kind} ${few ? "few" : ""}`}>
        {!answer && Array.from({ length: Math.min(perPage, Math.ceil(series.files / Math.max(1, steps.steps.length))) }, () => <div class={`tile is-${series.kind}`}><div class="well" /><div class="caption" /></div>)}
        {files.map((f, i) => (
          <Tile key={i} from={from} file={f} kind={series.kind} size={few ? 768 : 320} open={() => (turn(page * perPage + i), setOpen(true))}>
            <span class="clip">{series.kind === "image" && f.sample ? f.sample : f.path.slice(series.dir === "." ? 0 : series.dir.length + 1)}</span>
          </Tile>
        ))}
      </div>
      {series.kind === "image" && steps.steps.length > 1 && <Strip from={from} series={series} sample={files[at]?.sample ?? series.newest.sample} steps={steps} />}
      {open && files[at] && (
        <Viewer from={from} file={files[at]} kind={series.kind} at={page * perPage + at} count={answer!.total} go={turn} steps={steps.steps.length > 1 ? steps : undefined} close={() => setOpen(false)} />
      )}
    </section>
  );
}

const inStrip = 10;

/** One sample at evenly spaced steps, from the first to the last. */
function Strip({ from, series, sample, steps }: { from: Source; series: MediaSeries; sample: string; steps: Steps }) {
  const all = useFiles(from, series, { sample, limit: 10_000 }).answer?.files ?? [];
  const some = all.length <= inStrip ? all : Array.from({ length: inStrip }, (_, i) => all[Math.round(i * (all.length - 1) / (inStrip - 1))]!);
  const now = steps.steps[placeOf(steps)];
  return (
    <div class="strip" role="group" aria-label={mt("media.overtime", { name: sample || seriesName(series) })}>
      {some.map((f, i) => (
        <button key={i} type="button" aria-pressed={f.step === now} aria-label={stepName(series.axis, f.step)} title={f.path} onClick={() => steps.choose(f.step === steps.steps.at(-1) ? null : f.step)}>
          <Picture from={from} file={f} size={160} />
          <span class="clip">{number(f.step, 2)}</span>
        </button>
      ))}
    </div>
  );
}
