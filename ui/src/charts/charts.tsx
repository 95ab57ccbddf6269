import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Metrics } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { number } from "../lib/format";
import { narrow } from "../lib/media";
import { Empty } from "../parts/empty";
import { Refusal, Said } from "../parts/said";
import { Skeleton } from "../parts/skeleton";
import { ViewBar } from "./bar";
import { colors } from "./colors";
import type { Axis, Line } from "./data";
import { Legend, type Entry } from "./legend";
import { ask, Metric, pinned } from "./metric";
import { arrange, type Panel } from "./order";
import { byTraining, curvesOf, keyOf, runIDs, type Curves, type Subject } from "./trainings";

/** A run or a training whose metrics are drawn. */
export interface Run extends Subject {
  name: string;
  /** Place among the colours. */
  color: number;
  /** Whether there may be more soon. */
  running: boolean;
  /** When the attempt began, for relative time. */
  start?: string | null;
  /** Runs of one group are drawn as their mean, when groups are wanted. */
  group?: string;
}

/** What a page has read already: the series of the runs, some with their points. */
export interface First {
  runs: readonly Metrics[];
  smoothing: number;
}

export interface Props {
  /** At most 100. */
  runs: readonly Run[];
  /** The attempt of the only run; else the newest of each. */
  attempt?: number;
  /** Draws the mean of each group with a band in place of its runs. */
  grouped?: boolean;
  lit?: Signal<Line["id"] | null>;
  /** Names the groups or trainings above the charts, for a page whose table does not. */
  legend?: boolean;
  /** The number of charts shown until the user asks for more. */
  most?: number;
  /** The metric that comes first, empty for none. */
  goal: string;
  /** Whether lower ("min") or higher ("max") is better, by metric. */
  goals?: Readonly<Record<string, string>> | null | undefined;
  /** The control for the colors of the runs. */
  coloring?: ComponentChildren;
  first?: First | undefined;
  /** Stands below the first two charts, where twenty more would hide it. */
  between?: ComponentChildren;
}

/** How often a run that goes on is asked for news, in milliseconds. */
const pace = 4000;
const atFirst = 24;

/** All metrics of some runs, a chart for each, drawn alike and with one crosshair. */
export function Charts(p: Props) {
  const ids = runIDs(p.runs).join(",");
  const running = p.runs.some((r) => r.running);
  const [found, set] = useState<{ ids: string; runs: readonly Curves[] } | null>(() => {
    const runs = p.first?.runs.filter((m) => p.runs.some((r) => r.id === m.experiment));
    return runs?.length === runIDs(p.runs).length ? { ids, runs: byTraining(runs) } : null;
  });
  const brought = useRef(!!found);
  const [error, fail] = useState<unknown>(null);
  const [word, search] = useState("");
  useEffect(() => {
    if (!ids) return;
    const stop = new AbortController();
    let timer = 0;
    const look = async () => {
      try {
        if (!document.hidden) set({ ids, runs: await ask(ids, p.attempt, "points=0", stop.signal) });
        fail(null);
      } catch (e) {
        if (stop.signal.aborted) return;
        fail(e);
      }
      if (running || error) timer = setTimeout(() => void look(), pace);
    };
    if (!brought.current) void look();
    else if (running) timer = setTimeout(() => void look(), pace);
    brought.current = false;
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [ids, p.attempt, running]);

  const counts = useMemo(() => {
    const all = new Map<string, number>();
    for (const r of found?.runs ?? []) for (const s of r.series ?? []) all.set(s.key, (all.get(s.key) ?? 0) + s.count);
    return all;
  }, [found]);
  const drawn = useMemo(() => {
    const all = found?.runs ?? [];
    const lines = p.runs.flatMap((r) => withTrainings(r, all));
    return [...lines, ...parentsOf(lines, all)];
  }, [p.runs, found]);
  const keys = [...counts.keys()];
  if (!found && !error) return <div class="charts" aria-busy="true"><Skeleton height={320} /></div>;
  const epochs = keys.find((k) => k.toLowerCase() === "epoch");
  const inEpochs = !epochs && (found?.runs ?? []).every((r) => (r.series ?? []).every((s) => s.in_epochs));
  const timed = (found?.runs ?? []).length > 0;
  const axes: Axis[] = ["step", ...(epochs ? ["epoch" as const] : []), ...(timed ? ["relative" as const, "wall" as const] : [])];
  const wanted = keys.filter((k) => (k !== epochs || keys.length === 1) && k.toLowerCase().includes(word.trim().toLowerCase()));
  // With several runs the colours tell them apart. Series that count different steps, batches and epochs, would squeeze each other.
  const last = (key: string) => Math.max(1, found?.runs[0]?.series?.find((s) => s.key === key)?.last_step ?? 1);
  const sections = arrange(wanted, p.goal, pinned.value, (a, b) => drawn.length === 1 && !p.grouped && last(a) <= 3 * last(b) && last(b) <= 3 * last(a));
  const main = word.trim() ? sections.flatMap((s) => s.panels) : sections[0]!.panels;
  const ranked = p.runs.length > 1 && keys.some((key) => p.goals?.[key]);
  const tools = <ViewBar axes={axes} inEpochs={inEpochs} ranked={ranked} coloring={p.coloring} />;
  const grid = (panels: readonly Panel[]) => <Grid panels={panels} most={p.most ?? atFirst} chart={({ keys }) => <Metric key={keys.join("\n")} keys={keys} p={{ ...p, runs: drawn }} ids={ids} epochs={epochs} tools={tools} count={keys.reduce((sum, k) => sum + counts.get(k)!, 0)} />} />;
  const away = (found?.runs ?? []).filter((r) => r.error);
  if (keys.length === 0) {
    return <>{p.between}<Empty title={error ? <Refusal error={error} silent={t("charts.silent")} /> : away[0] ? <Said of={away[0]} field="error" /> : t(running ? "charts.soon" : "charts.nothing")}>{(found?.runs ?? []).flatMap((r) => r.notes ?? []).slice(0, 5).map((n) => <p key={n.text} class="warn"><Said of={n} field="text" /></p>)}<p class="muted">{t("charts.how")}</p></Empty></>;
  }
  return (
    <div class="charts">
      <ViewBar axes={axes} inEpochs={inEpochs} ranked={ranked} coloring={p.coloring}>
        {keys.length > 6 && <input type="search" placeholder={t("charts.search", { n: keys.length })} aria-label={t("charts.search", { n: keys.length })} value={word} onInput={(e) => search(e.currentTarget.value)} />}
      </ViewBar>
      {p.legend && <Legend entries={p.grouped ? entriesOf(drawn) : drawn.map((r) => ({ ...r, id: keyOf(r) }))} lit={p.lit} most={narrow.value ? 4 : colors} />}
      {!!error && <p class="warn" role="alert"><Refusal error={error} silent={t("charts.silent")} /></p>}
      {(found?.runs ?? []).flatMap((r) => r.notes ?? []).slice(0, 5).map((n) => <p key={n.text} class="warn"><Said of={n} field="text" /></p>)}
      {away.length > 0 && <p class="warn">{t("charts.away", { n: away.length, why: said(away[0]!, "error") })}</p>}
      {grid(p.between ? main.slice(0, 2) : main)}
      {p.between}
      {p.between && grid(main.slice(2))}
      {!word.trim() && sections.slice(1).map((s, i) => <Fold key={s.name} name={s.name} n={s.panels.length} open={i === 0 && sections[0]!.panels.length === 0} inside={() => grid(s.panels)} />)}
      {wanted.length === 0 && <p class="muted">{t("charts.nomatch", { word })}</p>}
    </div>
  );
}

/** Splits a run whose curves show trainings that the cluster state does not have yet. */
function withTrainings(run: Run, all: readonly Curves[]): Run[] {
  const found = all.filter((m) => m.experiment === run.id && m.training);
  if (run.training || found.length === 0) return [run];
  return found.map(({ training }, i) => ({ ...run, training, name: `#${run.id}.${training}`, color: run.color + i }));
}

/** Returns a line for each run that is drawn by training, but also has series of its own. */
function parentsOf(lines: readonly Run[], all: readonly Curves[]): Run[] {
  return runIDs(lines).flatMap((id) => {
    const own = lines.filter((r) => r.id === id);
    const needsLine = own.every((r) => r.training) && curvesOf(all, { id })?.series?.length;
    return needsLine ? [{ ...own[0]!, training: undefined, name: `#${id}` }] : [];
  });
}

function Grid({ panels, most, chart }: { panels: readonly Panel[]; most: number; chart: (of: Panel) => ComponentChildren }) {
  const [shown, show] = useState(most);
  return (
    <>
      {panels.length > 0 && <div class="grid">{panels.slice(0, shown).map(chart)}</div>}
      {panels.length > shown && <p class="row">{t("charts.some", { shown, all: number(panels.length) })} <button type="button" onClick={() => show(shown + 48)}>{t("charts.show")}</button></p>}
    </>
  );
}

/** The charts of one family of metrics; they exist only while it is open. */
function Fold({ name, n, open, inside }: { name: string; n: number; open: boolean; inside: () => ComponentChildren }) {
  const [shown, show] = useState(open);
  return (
    <details class="family" open={shown} onToggle={(e) => show(e.currentTarget.open)}>
      <summary>{name} <span class="muted">{t("charts.family", { n: number(n) })}</span></summary>
      {shown && inside()}
    </details>
  );
}

/** Returns the legend of the groups, with the number of runs in each. */
function entriesOf(runs: readonly Run[]): readonly Entry[] {
  return [...Map.groupBy(runs, (r) => r.group ?? "")].map(([name, list]) => ({ id: name, name, color: list[0]!.color, note: `n = ${list.length}` }));
}
