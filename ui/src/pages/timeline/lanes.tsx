import type { GPUTimeline, Reservation, Span, Timeline } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { duration } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { clock, keptFor } from "../../parts/forecast";
import { model } from "../../parts/gpus";

const minute = 60_000;
/**
 * The time ranges that the chart can show, in minutes. A sixth of each is a round step for the
 * axis.
 */
const ranges = [1, 3, 6, 12, 30, 60, 180, 360, 720, 1440, 4320, 8640];
const offered = [12, 60, 360, 1440, 8640];
/**
 * The fraction of the width that shows the past, so that a run about to finish is still visible.
 */
const past = 0.06;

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

/**
 * Assigns each bar the first row that is free at its start, so that runs that share a GPU or
 * overlap a reservation are stacked.
 */
function stacked<T extends { from: string; to: string | null }>(bars: readonly T[]): { bar: T; row: number }[] {
  const ends: number[] = [];
  return [...bars].sort((a, b) => Date.parse(a.from) - Date.parse(b.from)).map((bar) => {
    const free = ends.findIndex((end) => end <= Date.parse(bar.from));
    const row = free < 0 ? ends.length : free;
    ends[row] = bar.to ? Date.parse(bar.to) : Infinity;
    return { bar, row };
  });
}

interface Scale {
  /** The position of a time, from 0 to 100 percent of the width. */
  at: (time: string | number) => number;
  color: (user: string) => string;
}

function Lane({ gpu: g, reservations, scale: { at, color } }: { gpu: GPUTimeline; reservations: readonly Reservation[]; scale: Scale }) {
  const bars = stacked<Span | Reservation>([...(g.spans ?? []), ...reservations].filter((b) => at(b.from) < 100));
  const [look, state] = g.state === "kept" && g.kept ? ["warn", keptFor(g.kept)] : g.state === "idle" ? ["good", t("cluster.free")] : ["muted", t(g.state === "foreign" ? "cluster.outside" : "cluster.kept")];
  const gap = (bars[0] ? at(bars[0].bar.from) : 100) - past * 100;
  return (
    <li class="lane" data-gpu={`${g.name}:${g.index}`}>
      <b class="clip" title={`${g.name}:${g.index} · ${model(g.model)}`}>{g.name}:{g.index}</b>
      <div class="track">
        {gap > 5 && g.state !== "busy" && <span class={`clip ${look}`} title={state} style={{ marginLeft: `${past * 100}%`, width: `${gap}%` }}>{state}</span>}
        {bars.map(({ bar: b, row }) => {
          const style = { gridRow: `${row + 1}`, marginLeft: `${at(b.from)}%`, width: `${(b.to ? at(b.to) : 100) - at(b.from)}%` };
          const time = `${clock(b.from)} – ${b.to ? clock(b.to) : t("timeline.open")}`;
          if ("id" in b) {
            const text = `${t("timeline.reserved")}: ${b.for || t("reserve.maintenance")}`;
            return <span key={`r${b.id}`} class="slot reserved clip" style={style} title={`${text} · ${time}`}>{text}</span>;
          }
          const text = `#${b.experiment} ${b.user} · ${b.name}`;
          const whole = `${text} · ${t(b.running ? "timeline.running" : "timeline.expected")} ${time}`;
          return <a key={b.experiment} href={`/runs/${b.experiment}`} class={`slot clip ${b.running ? "" : "expected"} ${b.to ? "" : "endless"}`} style={{ ...style, "--person": color(b.user) }} title={whole} aria-label={whole}>{text}</a>;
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
              {[now, ...ticks].map((tick, i) => <span key={i} style={{ left: `${scale.at(tick)}%` }}>{i ? clock(tick, step < minute) : t("timeline.now")}</span>)}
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
        <span class="slot endless">{t("timeline.open")}</span>
        <span class="slot reserved">{t("timeline.reserved")}</span>
        <span class="space" />
        {people.map((user) => <span key={user} class="slot" style={{ "--person": scale.color(user) }}>{user}</span>)}
      </p>
      <p class="muted small">{t("timeline.how")}</p>
    </section>
  );
}
