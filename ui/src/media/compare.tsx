import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { MediaComparison, MediaFile, MediaSeries } from "../api.gen";
import { t } from "../i18n/i18n";
import { mt } from "../i18n/media";
import { number } from "../lib/format";
import { place, setQuery } from "../lib/router";
import { Dialog } from "../parts/dialog";
import { Said } from "../parts/said";
import { baseName, fileAddress, seriesName, stepName, useFiles, useGrowing } from "./data";
import { Picture } from "./file";
import { moveStep, placeOf, StepSlider, type Steps } from "./slider";
import { Tile } from "./tile";
import { Pager, useArrows, Viewer } from "./viewer";

interface Run { id: number; name: string; training?: number | undefined }

/** The number of experiments shown side by side on one page. */
const perPage = 8;

/**
 * The same sample of several experiments side by side, with one slider for the step. It renders
 * nothing if there are no images.
 */
export function SampleComparison({ runs }: { runs: readonly Run[] }) {
  // Media belong to a run, not to one of its trainings.
  const whole = new Map(runs.map((r) => [r.id, r.training ? { ...r, name: `#${r.id}` } : r]));
  return runs.length > 0 ? <Comparison runs={[...whole.values()]} /> : null;
}

/**
 * The corresponding series of another experiment. Directories often start with the experiment's
 * name or time, so they are compared from the end.
 */
export function counterpart(of: MediaSeries, among: readonly MediaSeries[]): MediaSeries | undefined {
  const alike = among.filter((s) => s.kind === of.kind && s.axis === of.axis);
  const mine = of.dir.split("/").reverse();
  const score = (s: MediaSeries) => {
    const differs = s.dir.split("/").reverse().findIndex((part, i) => part !== mine[i]);
    return s.id === of.id ? 1000 : differs < 0 ? s.dir.split("/").length : differs;
  };
  const best = alike.toSorted((a, b) => score(b) - score(a))[0];
  if (!best || score(best) > 0) return best;
  // The directory itself may be named after the experiment. Match one with the same parent and the
  // same samples.
  const parent = (s: MediaSeries) => s.dir.slice(0, s.dir.lastIndexOf("/") + 1);
  const twins = alike.filter((s) => parent(s) === parent(of) && s.samples?.some((name) => of.samples?.includes(name)));
  return twins.length === 1 ? twins[0] : undefined;
}

function Comparison({ runs: all }: { runs: readonly Run[] }) {
  const [turned, turn] = useState(0);
  const pages = Math.ceil(all.length / perPage);
  const page = Math.min(turned, pages - 1);
  const runs = all.slice(page * perPage, (page + 1) * perPage);
  const ids = runs.map((r) => r.id);
  const { answer } = useGrowing<MediaComparison>(`/api/media?id=${ids.join()}`, ids, (c) => !!c.runs?.some((r) => r.listing));
  const [found, keep] = useState(answer); // retained while loading, so the page does not jump
  useEffect(() => void (answer && keep(answer)), [answer]);
  const query = place.value.searchParams;
  const [step, choose] = useState<number | null>(query.get("at") && !isNaN(Number(query.get("at"))) ? Number(query.get("at")) : null);
  const [open, show] = useState<number | null>(null);

  const mediaOf = (run: Run) => found?.runs?.find((r) => r.experiment === run.id);
  const choices: MediaSeries[] = [];
  for (const r of found?.runs ?? []) {
    const known = choices.map((c) => counterpart(c, r.series ?? []));
    choices.push(...(r.series ?? []).filter((s) => s.kind !== "html" && !known.includes(s)));
  }
  const first = choices.find((s) => s.kind !== "table");
  if (!first && page === 0) return null;
  const series = choices.find((s) => s.id === query.get("media")) ?? first;
  const each = runs.map((r) => series && counterpart(series, mediaOf(r)?.series ?? []));
  // An experiment with a single sample shows it regardless of its name, which may contain the seed.
  const single = each.every((s) => !s || s.sample_count === 1);
  const samples = single ? [] : [...new Set(each.flatMap((s) => s?.samples ?? []))];
  const at = Math.max(0, samples.indexOf(query.get("sample") ?? ""));
  const steps: Steps = {
    axis: series?.axis ?? "", steps: [...new Set(each.flatMap((s) => s?.steps ?? []))].sort((a, b) => a - b), step, choose,
    done: (chosen) => setQuery({ at: chosen === null ? null : String(chosen) }),
  };
  const having = runs.filter((_, i) => each[i]);
  const turnSample = (by: number): void => setQuery({ sample: samples[(at + by + samples.length) % samples.length]! });
  const controls = (
    <>
      {choices.length > 1 && (
        <select aria-label={mt("media.series")} value={series?.id} onChange={(e) => setQuery({ media: e.currentTarget.value, sample: null })}>
          {choices.map((s) => <option key={s.id} value={s.id}>{shortName(s, choices)} · {mt(`media.kind.${s.kind as "image"}`)}{s.axis && ` · ${mt(`media.by.${s.axis as "step"}`)}`}</option>)}
        </select>
      )}
      {samples.length > 1 && (
        <>
          <select aria-label={mt("media.sample")} value={samples[at]} onChange={(e) => setQuery({ sample: e.currentTarget.value })}>
            {samples.map((name) => <option key={name} value={name}>{name || "–"}</option>)}
          </select>
          <Pager of="sample" at={at} count={samples.length} move={turnSample} />
        </>
      )}
      <StepSlider {...steps} />
    </>
  );
  const images = series?.kind === "image";
  const tiles = (large: boolean): JSX.Element[] => runs.map((run, i) => {
    const [own, media] = [each[i], mediaOf(run)];
    if (!own) return <Missing key={run.id} run={run}>{media?.note ? <Said of={media} field="note" /> : media && mt("media.missing")}</Missing>;
    return (
      <Sample key={`${run.id} ${own.id}`} run={run} series={own} sample={single ? own.newest.sample : samples[at]!} steps={steps} large={large} open={() => (images ? setQuery({ full: "1" }) : show(run.id))}
        viewer={open === run.id ? { at: having.indexOf(run), count: having.length, go: (to) => show(having[to]!.id), close: () => show(null) } : undefined} />
    );
  });
  const pager = pages > 1 && (
    <p class="row muted">
      {mt("media.experiments", { from: number(page * perPage + 1), to: number(page * perPage + runs.length), count: number(all.length) })}
      <Pager of="page" at={page} count={pages} move={(by) => turn((page + by + pages) % pages)} />
    </p>
  );
  return (
    <section class="series side-by-side" aria-label={mt("media.compare")}>
      <header class="row">
        <h2>{mt("media.compare")}</h2>
        {controls}
        {images && <button type="button" class="enlarge" onClick={() => setQuery({ full: "1" })}>{mt("media.full")}</button>}
      </header>
      <div class={`tiles few is-${series?.kind}`}>{tiles(false)}</div>
      {pager}
      {images && query.has("full") && (
        <FullSize count={runs.length} controls={<>{controls}{pager}</>} steps={steps} move={samples.length > 1 ? turnSample : (by) => moveStep(steps, by)}>{tiles(true)}</FullSize>
      )}
    </section>
  );
}

interface FullSizeProps {
  count: number;
  controls: ComponentChildren;
  steps: Steps;
  move: (by: number) => void;
  children: ComponentChildren;
}

/**
 * FullSize fills the window with the original images of all experiments. At their actual size they
 * scroll together, so that the same region stays side by side.
 */
function FullSize({ count, controls, steps, move, children }: FullSizeProps): JSX.Element {
  const [actual, zoom] = useState(false);
  useArrows(move, steps);
  const follow = (e: Event): void => {
    const from = e.target as HTMLElement;
    if (from.dataset.followed) return void delete from.dataset.followed; // a smaller image must not pull the others back
    for (const to of (e.currentTarget as Element).querySelectorAll<HTMLElement>(".well")) {
      const before = [to.scrollLeft, to.scrollTop].join();
      to.scrollTo(from.scrollLeft, from.scrollTop);
      if ([to.scrollLeft, to.scrollTop].join() !== before) to.dataset.followed = "true";
    }
  };
  return (
    <Dialog title={mt("media.compare")} kind="wide" close={() => setQuery({ full: null })}>
      <div class="fullscreen">
        <div class="viewer row">{controls}<span class="space" /><button type="button" aria-pressed={actual} onClick={() => zoom(!actual)}>{mt("media.actual")}</button></div>
        <div class={`originals ${actual ? "actual" : ""}`} style={{ "--across": count <= 3 ? count : Math.ceil(count / 2), "--across-phone": count <= 3 ? 1 : 2 }} onScrollCapture={follow}>{children}</div>
      </div>
    </Dialog>
  );
}

/**
 * A short name that distinguishes a series from the others. Its directory often starts with one
 * experiment's name, which would be misleading here.
 */
function shortName(s: MediaSeries, all: readonly MediaSeries[]): string {
  const short = (x: MediaSeries) => (x.sample_count === 1 && x.newest.sample) || baseName(seriesName(x));
  return all.some((x) => x !== s && x.kind === s.kind && short(x) === short(s)) ? seriesName(s) : short(s);
}

/** Some pages already include the ID in the name. */
const label = (run: Run) => (`${run.name} `.startsWith(`#${run.id} `) ? run.name : `#${run.id} ${run.name}`);

function Name({ run }: { run: Run }) {
  return <a class="name clip" href={`/runs/${run.id}?tab=media`} title={run.name}>{label(run)}</a>;
}

function Missing({ run, children }: { run: Run; children: ComponentChildren }) {
  return <figure class="tile is-image"><div class="well"><span class="picture none muted small">{children}</span></div><figcaption><Name run={run} /></figcaption></figure>;
}

interface SampleProps {
  run: Run;
  series: MediaSeries;
  sample: string;
  steps: Steps;
  /** Shows the original file instead of a thumbnail. */
  large: boolean;
  open: () => void;
  viewer: { at: number; count: number; go: (to: number) => void; close: () => void } | undefined;
}

/**
 * The sample of one experiment at the chosen step, or else at the last step before it, which the
 * caption then points out.
 */
function Sample({ run, series, sample, steps, large, open, viewer }: SampleProps) {
  const from = { id: run.id };
  const { answer, error } = useFiles(from, series, { sample, limit: 10_000 });
  const wanted = steps.steps[placeOf(steps)] ?? 0;
  const file: MediaFile | undefined = answer?.files?.findLast((f) => f.step <= wanted);
  useEffect(() => void (answer && !file && viewer?.close()));
  if (!file) return <Missing run={run}>{error ? mt("media.away") : answer && mt(answer.total ? "media.notyet" : "media.missing")}</Missing>;
  const caption = <><Name run={run} />{series.axis && <span class={file.step === wanted ? "muted" : "warn"}>{stepName(series.axis, file.step)}</span>}</>;
  if (large) {
    return (
      <figure class="tile is-image">
        <div class="well" tabIndex={0} role="group" aria-label={file.path}><Picture from={from} file={file} /></div>
        <figcaption>{caption}<span class="space" /><a href={fileAddress(from, "files", file)} download={baseName(file.path)}>{t("log.download")}</a></figcaption>
      </figure>
    );
  }
  return (
    <>
      <Tile from={from} file={file} kind={series.kind} size={768} open={open}>{caption}</Tile>
      {viewer && <Viewer {...viewer} from={from} file={file} kind={series.kind} title={`${label(run)} · ${file.path}`} steps={steps.steps.length > 1 ? steps : undefined} />}
    </>
  );
}
