import type { GPUTimeline, Reservation, Span, Timeline } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { duration, when } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { upcoming } from "../../parts/estimate";
import { keptFor } from "../../parts/forecast";
import { model } from "../../parts/gpus";
import { Icon } from "../../parts/icon";

const minute = 60_000;
/**
 * The time ranges that the chart can show, in minutes. A sixth of each is a round step for the
 * axis.
 */
const ranges = [6, 12, 30, 60, 180, 360, 720, 1440, 4320, 8640];
const offered = [12, 60, 360, 1440, 8640];
/**
 * The fraction of the width that shows the past, so that a run about to finish is still visible.
 */
const past = 0.06;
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
function stacked(bars: readonly Bar[]): { bar: Bar; row: number; left: number; width: number }[] {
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

const nameOf = (s: Span): string => [s.user, s.overrun && t("forecast.overrun"), s.name].filter(Boolean).join(" · ");

function describe(s: Span): string {
  const end = s.to ? upcoming(s.to) : t("timeline.open");
  const time = `${t(s.running ? "timeline.running" : "timeline.expected")} ${s.running ? when(s.from) : upcoming(s.from)} – ${end}`;
  return [`#${s.experiment} ${nameOf(s)}`, time, s.paused && st("timeline.continues"), s.pauses && st("timeline.pauses")].filter(Boolean).join(" · ");
}

function Lane({ gpu: g, reservations, scale: { at, color } }: { gpu: GPUTimeline; reservations: readonly Reservation[]; scale: Scale }) {
  const bars = stacked([...barsOf(g.spans ?? [], at), ...reservations.map((r) => ({ of: r, from: at(r.from), to: at(r.to) }))].filter((b) => b.from < 100));
  const [look, state] = g.state === "kept" && g.kept ? ["warn", keptFor(g.kept)] : g.state === "idle" ? ["good", t("cluster.free")] : ["muted", t(g.state === "foreign" ? "cluster.outside" : "cluster.kept")];
  const gap = (bars[0]?.left ?? 100) - past * 100;
  return (
    <li class="lane" data-gpu={`${g.name}:${g.index}`}>
      <b class="clip" title={`${g.name}:${g.index} · ${model(g.model)}`}>{g.name}:{g.index}</b>
      <div class="track">
        {gap > 5 && g.state !== "busy" && <span class={`clip ${look}`} title={state} style={{ marginLeft: `${past * 100}%`, width: `${gap}%` }}>{state}</span>}
        {bars.map(({ bar: { of, from, to }, row, left, width }) => {
          // A widened bar is filled only for its true duration.
          const style = { gridRow: `${row + 1}`, marginLeft: `${left}%`, width: `${width}%`, "--from": `${(100 * (from - left)) / width}%`, "--to": `${(100 * (to - left)) / width}%` };
          if (!Array.isArray(of)) {
            const text = `${t("timeline.reserved")}: ${of.for || t("reserve.maintenance")}`;
            return <span key={`r${of.id}`} class={`slot reserved clip ${to - from < labelWidth ? "short" : ""}`} style={style} title={`${text} · ${when(of.from)} – ${when(of.to)}`}>{text}</span>;
          }
          const [s, ...more] = of;
          const classes = ["slot clip", !s.running && "expected", !s.to && "endless", s.pauses && "pauses", to - from < labelWidth && "short"].filter(Boolean).join(" ");
          const text = `#${s.experiment} ${more.length ? `+${more.length}` : nameOf(s)}`;
          const whole = [...(more.length ? [text] : []), ...of.map(describe)].join("\n");
          return (
            <a key={`${s.experiment} ${s.running} ${s.paused}`} href={`/runs/${s.experiment}`} class={classes} style={{ ...style, "--person": color(s.user) }} title={whole} aria-label={whole}>
              {s.paused && <Icon name="paused" size={12} />}{text}
            </a>
          );
        })}
      </div>
    </li>
  );
}

/** One lane per GPU on a shared time axis, with one color per user. */
export function Lanes({ of: x }: { of: Timeline }) {
  const gpus = x.gpus ?? [];
  const chosen = offered.find((r) => r === Number(place.value.searchParams.get("minutes")));
  const range = (chosen ?? fitting(x)) * minute;
  const now = Date.parse(x.now);
  const people = [...new Set(gpus.flatMap((g) => (g.spans ?? []).map((s) => s.user)))].sort();
  const scale: Scale = {
    at: (time) => 100 * Math.min(1, Math.max(0, past + ((+new Date(time) - now) / range) * (1 - past))),
    color: (user) => `var(--line-${people.indexOf(user) % 8})`,
  };
  const step = range / 6;
  const last = now - ((now - new Date(now).setHours(0, 0, 0, 0)) % step);
  const ticks = [1, 2, 3, 4, 5, 6].map((i) => last + i * step).filter((tick) => scale.at(tick) > 16 && scale.at(tick) < 93);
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
            {[...new Set(gpus.map((g) => g.name))].map((name) => (
              <ul key={name} aria-label={name}>
                {gpus.filter((g) => g.name === name).map((g) => <Lane key={g.gpu} gpu={g} scale={scale} reservations={(x.reservations ?? []).filter((r) => r.nodes?.includes(name))} />)}
              </ul>
            ))}
          </div>
        </div>
      )}
      <p class="row small samples">
        <span class="slot">{t("timeline.running")}</span>
        <span class="slot expected">{t("timeline.expected")}</span>
        <span class="slot expected"><Icon name="paused" size={12} />{st("timeline.continues")}</span>
        <span class="slot pauses">{st("timeline.pauses")}</span>
        <span class="slot endless">{t("timeline.open")}</span>
        <span class="slot reserved">{t("timeline.reserved")}</span>
        <span class="space" />
        {people.map((user) => <span key={user} class="slot" style={{ "--person": scale.color(user) }}>{user}</span>)}
      </p>
      <p class="muted small">{t("timeline.how")}</p>
    </section>
  );
}
