import type { GPUTimeline, Reservation, Span, Timeline } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { duration, when } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { shownName } from "../../lib/label";
import { devices, me } from "../../live/live";
import { useRead } from "../../live/read";
import { upcoming } from "../../parts/estimate";
import { keptFor } from "../../parts/forecast";
import { model, personColors } from "../../parts/gpus";
import { Icon } from "../../parts/icon";

const minute = 60_000;
/**
 * The time ranges that the chart can show, in minutes. A sixth of each is a round step for the
 * axis.
 */
const ranges = [6, 12, 30, 60, 180, 360, 720, 1440, 4320, 8640];
const offered = [12, 60, 360, 1440, 8640];
/** The fraction of the width that shows the past. */
const past = 0.2;
/** The width that an experiment's label needs, in percent. */
const labelWidth = 9;

/**
 * The shortest range that includes every expected start and most ends, so that one week-long run
 * does not squeeze all others.
 */
function fitting(x: Timeline): number {
  const ahead = (at: string) => (Date.parse(at) - Date.parse(x.now)) / minute;
  const spans = (x.gpus ?? []).flatMap((g) => g.spans ?? []);
  const ends = [...spans, ...(x.reservations ?? []).filter((r) => ahead(r.from) < 1440)].flatMap((s) => (s.to ? [ahead(s.to)] : [])).sort((a, b) => a - b);
  const needed = spans.reduce((most, s) => Math.max(most, ahead(s.from) * 1.15), ends[Math.floor(ends.length * 0.8)] ?? 60);
  return ranges.find((r) => r >= needed) ?? ranges.at(-1)!;
}

interface Scale {
  /** The position of a time, from 0 to 100 percent of the width. */
  at: (time: string | number) => number;
  color: (user: string) => string;
}

/** A reservation, an experiment, or several short experiments in a row. Its edges are in percent. */
interface Bar { of: Reservation | [Span, ...Span[]]; from: number; to: number }

/** A bar with its row, and its edges after widening. */
interface Placed { bar: Bar; row: number; left: number; width: number }

/** Converts spans to bars. Expected runs that are too short for a label of their own share one. */
function barsOf(spans: readonly Span[], at: Scale["at"]): Bar[] {
  const bars: Bar[] = [];
  let open: (Bar & { of: Span[] }) | undefined;
  for (const s of spans) {
    const [from, to] = [at(s.from), s.to ? at(s.to) : 100];
    const short = !s.running && !!s.to && to - from < labelWidth;
    if (short && open && from < open.from + labelWidth) {
      open.of.push(s);
      open.to = Math.max(open.to, to);
      continue;
    }
    const bar = { of: [s] as [Span], from, to };
    bars.push(bar);
    open = short ? bar : undefined;
  }
  return bars;
}

/**
 * Widens each bar to fit its label, and assigns it the first row that is free at its start. Runs
 * that share a GPU, overlap a reservation or follow a widened bar are thus stacked.
 */
function stacked(bars: readonly Bar[]): Placed[] {
  const ends: number[] = [];
  return [...bars].sort((a, b) => a.from - b.from).map((bar) => {
    const left = Math.min(bar.from, 100 - labelWidth);
    const right = Math.max(bar.to, left + labelWidth);
    const free = ends.findIndex((end) => end <= left);
    const row = free < 0 ? ends.length : free;
    ends[row] = right;
    return { bar, row, left, width: right - left };
  });
}

const nameOf = (s: Span): string => [s.user, s.overrun && t("forecast.overrun"), shownName(s)].filter(Boolean).join(" · ");

function describe(s: Span): string {
  const end = s.to ? upcoming(s.to) : t("timeline.open");
  const time = `${t(s.running ? "timeline.running" : "timeline.expected")} ${s.running ? when(s.from) : upcoming(s.from)} – ${end}`;
  return [`#${s.experiment} ${nameOf(s)}`, time, s.paused && st("timeline.continues"), s.pauses && st("timeline.pauses")].filter(Boolean).join(" · ");
}

/** Identifies a bar across lanes. */
const keyOf = ({ bar: { of }, left, width }: Placed): string => `${Array.isArray(of) ? of.map((s) => s.experiment) : `r${of.id}`} ${left} ${width}`;

/** The bars that end one lane and begin the next. They are drawn as one, as a run on several GPUs. */
function joined(above: readonly Placed[] = [], below: readonly Placed[] = []): Set<string> {
  const last = Math.max(0, ...above.map((p) => p.row));
  const first = new Set(below.filter((p) => p.row === 0).map(keyOf));
  return new Set(above.filter((p) => p.row === last).map(keyOf).filter((key) => first.has(key)));
}

/** The attempts that have ended on a GPU. They keep their true width, so short ones have only a tooltip. */
function Past({ spans, scale: { at, color } }: { spans: readonly Span[]; scale: Scale }) {
  return (
    <>
      {spans.map((s) => {
        const [from, width] = [at(s.from), at(s.to!) - at(s.from)];
        const style = { marginLeft: `${from}%`, width: `${width}%`, "--person": color(s.user) };
        const title = `#${s.experiment} ${nameOf(s)} · ${st("timeline.ended")} ${when(s.from)} – ${when(s.to!)}`;
        const key = `${s.experiment} ${s.from}`;
        return width < 4 ? width > 0 && <span key={key} class="slot ended" style={style} title={title} />
          : <a key={key} class="slot ended clip" href={`/runs/${s.experiment}`} style={style} title={title}>#{s.experiment} {nameOf(s)}</a>;
      })}
    </>
  );
}

const isOffline = (g: GPUTimeline): boolean => !!devices.value?.some((d) => d.id === g.node && d.state !== "active");

interface LaneProps {
  gpu: GPUTimeline;
  bars: readonly Placed[];
  ended: readonly Span[];
  /** The keys of the bars that continue from the lane above, and into the lane below. */
  above: ReadonlySet<string>;
  below: ReadonlySet<string>;
  scale: Scale;
}

function Lane({ gpu: g, bars, ended, above, below, scale }: LaneProps) {
  const offline = isOffline(g);
  const [look, state] = offline ? ["warn", t("cluster.tile.away")] : g.state === "kept" && g.kept ? ["warn", keptFor(g.kept)] : g.state === "idle" ? ["good", t("cluster.free")] : ["muted", t(g.state === "foreign" ? "cluster.outside" : "cluster.kept")];
  const gap = (bars[0]?.left ?? 100) - past * 100;
  return (
    <li class="lane" data-gpu={`${g.name}:${g.index}`}>
      <b class="clip" title={`${g.name}:${g.index} · ${model(g.model)}`}>{g.name}:{g.index}</b>
      <div class="track">
        <Past spans={ended} scale={scale} />
        {gap > 5 && g.state !== "busy" && <span class={`clip ${look}`} title={state} style={{ marginLeft: `${past * 100}%`, width: `${gap}%` }}>{state}</span>}
        {bars.map((placed) => {
          const { bar: { of, from, to }, row, left, width } = placed;
          const continues = above.has(keyOf(placed));
          const shape = [to - from < labelWidth && "short", continues && "joins-above", below.has(keyOf(placed)) && "joins-below"].filter(Boolean).join(" ");
          // A widened bar is filled only for its true duration.
          const style = { gridRow: `${row + 1}`, marginLeft: `${left}%`, width: `${width}%`, "--from": `${(100 * (from - left)) / width}%`, "--to": `${(100 * (to - left)) / width}%` };
          if (!Array.isArray(of)) {
            const text = `${t("timeline.reserved")}: ${of.for || t("reserve.maintenance")}`;
            return <span key={`r${of.id}`} class={`slot reserved clip ${shape}`} style={style} title={`${text} · ${when(of.from)} – ${when(of.to)}`}>{!continues && text}</span>;
          }
          const [s, ...more] = of;
          const classes = ["slot clip", !s.running && "expected", !s.to && "endless", s.pauses && "pauses", shape].filter(Boolean).join(" ");
          const text = `#${s.experiment} ${more.length ? `+${more.length}` : nameOf(s)}`;
          const whole = [...(more.length ? [text] : []), ...of.map(describe)].join("\n");
          return (
            <a key={`${s.experiment} ${s.running} ${s.paused}`} href={`/runs/${s.experiment}`} class={classes} style={{ ...style, "--person": scale.color(s.user) }} title={whole} aria-label={whole}>
              {!continues && <>{s.paused && <Icon name="paused" size={12} />}{text}</>}
            </a>
          );
        })}
      </div>
    </li>
  );
}

/** The lanes of one machine. */
function Machine({ gpus, reservations, ended, scale }: { gpus: readonly GPUTimeline[]; reservations: readonly Reservation[]; ended: ReadonlyMap<string, readonly Span[]>; scale: Scale }) {
  const reserved = reservations.map((r) => ({ of: r, from: scale.at(r.from), to: scale.at(r.to) }));
  // A run on an offline machine has no known end, not even its time limit.
  const spansOf = (g: GPUTimeline) => (g.spans ?? []).map((s) => (s.running && isOffline(g) ? { ...s, to: null, label: `${shownName(s)} · ${t("cluster.tile.away")}` } : s));
  const bars = gpus.map((g) => stacked([...barsOf(spansOf(g), scale.at), ...reserved].filter((b) => b.from < 100)));
  return (
    <ul aria-label={gpus[0]!.name}>
      {gpus.map((g, i) => <Lane key={g.gpu} gpu={g} bars={bars[i]!} ended={ended.get(g.gpu) ?? []} above={joined(bars[i - 1], bars[i])} below={joined(bars[i], bars[i + 1])} scale={scale} />)}
    </ul>
  );
}

/** One lane per GPU on a shared time axis, with one color per user. */
export function Lanes({ of: x }: { of: Timeline }) {
  const gpus = x.gpus ?? [];
  const chosen = offered.find((r) => r === Number(place.value.searchParams.get("minutes")));
  const range = (chosen ?? fitting(x)) * minute;
  const now = Date.parse(x.now);
  const spans = gpus.flatMap((g) => g.spans ?? []);
  const running = spans.filter((s) => s.running);
  // The past changes only when a run ends, and how much of it is needed depends on the forecast.
  const history = useRead<Timeline>(`/api/timeline?past=${Math.ceil(((range / minute) * past) / (1 - past))}`, 60_000, [running.map((s) => s.experiment).join()]);
  const ended = new Map(history.answer?.gpus?.map((g) => [g.gpu, g.past ?? []]));
  // Users with running experiments come first, so that they have the same colors as on Home.
  const people = [...new Set([running, spans, [...ended.values()].flat()].flatMap((list) => list.map((s) => s.user).sort()))];
  const scale: Scale = {
    at: (time) => 100 * Math.min(1, Math.max(0, past + ((+new Date(time) - now) / range) * (1 - past))),
    color: personColors(people, me.value?.user),
  };
  const step = range / 6;
  const last = now - ((now - new Date(now).setHours(0, 0, 0, 0)) % step);
  const ticks = [-1, 0, 1, 2, 3, 4, 5, 6].map((i) => last + i * step).filter((tick) => scale.at(tick) > 5 && scale.at(tick) < 93 && Math.abs(scale.at(tick) - past * 100) > 8);
  return (
    <section class="box">
      <header>
        <h2>{t("timeline.gpus")}</h2>
        <span class="space" />
        <nav class="tabs" aria-label={t("timeline.range")}>
          {[undefined, ...offered].map((r) => <button key={r ?? 0} type="button" aria-pressed={r === chosen} onClick={() => setQuery({ minutes: r ? String(r) : null })}>{r ? duration(r * 60) : t("timeline.fit")}</button>)}
        </nav>
      </header>
      {!gpus.length ? <p class="muted">{t("timeline.none")}</p> : (
        <div class="scrolls" tabIndex={0} role="region" aria-label={t("timeline.gpus")}>
          <div class="lanes">
            <div class="hours" aria-hidden="true">
              {[now, ...ticks].map((tick, i) => <span key={i} style={{ left: `${scale.at(tick)}%` }}>{i ? when(tick) : t("timeline.now")}</span>)}
            </div>
            {[...Map.groupBy(gpus, (g) => g.name)].map(([name, own]) => (
              <Machine key={name} gpus={own} reservations={(x.reservations ?? []).filter((r) => r.nodes?.includes(name))} ended={ended} scale={scale} />
            ))}
          </div>
        </div>
      )}
      <p class="row small samples">
        <span class="slot ended">{st("timeline.ended")}</span>
        <span class="slot">{t("timeline.running")}</span>
        <span class="slot expected">{t("timeline.expected")}</span>
        {spans.some((s) => s.paused) && <span class="slot expected"><Icon name="paused" size={12} />{st("timeline.continues")}</span>}
        {spans.some((s) => s.pauses) && <span class="slot pauses">{st("timeline.pauses")}</span>}
        <span class="slot endless">{t("timeline.open")}</span>
        {!!x.reservations?.length && <span class="slot reserved">{t("timeline.reserved")}</span>}
        <span class="space" />
        {people.map((user) => <span key={user} class="slot" style={{ "--person": scale.color(user) }}>{user}</span>)}
      </p>
      <p class="muted small">{t("timeline.how")}</p>
    </section>
  );
}
