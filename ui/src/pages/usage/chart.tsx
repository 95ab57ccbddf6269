import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { UsageRow } from "../../api.gen";
import { colorName, gray } from "../../charts/colors";
import { language } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { hours, number } from "../../lib/format";

interface Props {
  rows: readonly UsageRow[];
  by: "user" | "project";
  /** The users or projects, highest usage first. Those beyond the colors are shown as one. */
  names: readonly string[];
  /** The first and the last bar: two days, such as 2026-12-24, or two months. */
  from: string;
  until: string;
}

/** Returns all days or months of a range, so that those without usage keep their place. */
function periods(from: string, until: string): string[] {
  const all: string[] = [];
  for (const at = new Date(from); at <= new Date(until); from.length > 7 ? at.setUTCDate(at.getUTCDate() + 1) : at.setUTCMonth(at.getUTCMonth() + 1)) {
    all.push(at.toISOString().slice(0, from.length));
  }
  return all;
}

/** Returns round values for the y axis, from 0 to at least most. */
function ticksTo(most: number): number[] {
  const unit = 10 ** Math.floor(Math.log10(most / 4));
  const step = [1, 2, 5, 10].map((n) => n * unit).find((s) => most / s <= 4)!;
  return Array.from({ length: Math.ceil(most / step) + 1 }, (_, i) => i * step);
}

/**
 * UsageChart shows GPU hours over time as stacked bars. It is a slider over the bars, and its legend
 * has the values of the bar under the pointer or the keyboard.
 */
export function UsageChart({ rows, by, names, from, until }: Props): JSX.Element {
  const [pointed, point] = useState<number | null>(null);
  const daily = from.length > 7;
  const series = names.length > gray + 1 ? [...names.slice(0, gray), rt("usage.others")] : names;
  const bars = periods(from, until).map((period) => ({ period, seconds: series.map(() => 0), total: 0 }));
  const byPeriod = new Map(bars.map((bar) => [bar.period, bar]));
  for (const r of rows) {
    const bar = byPeriod.get(r.day ?? r.month);
    if (!bar || !r.gpu_seconds) continue;
    bar.seconds[Math.min(names.indexOf(r[by]), gray)]! += r.gpu_seconds;
    bar.total += r.gpu_seconds;
  }
  const ticks = ticksTo(Math.max(0.01, ...bars.map((bar) => bar.total / 3600)));
  const height = (seconds: number): string => `${seconds / 36 / ticks.at(-1)!}%`;
  const format = new Intl.DateTimeFormat(language.value, { month: "short", timeZone: "UTC", ...(daily ? { day: "numeric" } : { year: "numeric" }) });
  const at = Math.min(pointed ?? Infinity, bars.length - 1);
  const bar = bars[at]!;
  const summary = rt("usage.total", { when: format.format(new Date(bar.period)), hours: hours(bar.total) });
  const title = rt(daily ? "usage.daily" : "usage.monthly");
  const every = Math.ceil(bars.length / 5);
  const press = (e: KeyboardEvent): void => {
    const to = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: bars.length - 1 }[e.key];
    if (to === undefined) return;
    e.preventDefault();
    point(Math.max(0, Math.min(to, bars.length - 1)));
  };
  return (
    <figure class="usage-chart">
      <figcaption><h2>{title}</h2>{pointed !== null && <span class="muted">{summary}</span>}</figcaption>
      <div class="stacks-of-hours" role="slider" tabIndex={0} aria-label={title} aria-valuemin={0} aria-valuemax={bars.length - 1} aria-valuenow={at}
        aria-valuetext={[summary, ...series.flatMap((name, i) => (bar.seconds[i] ? `${name} ${hours(bar.seconds[i]!)}` : []))].join(", ")}
        onKeyDown={press} onPointerLeave={() => point(null)} onBlur={() => point(null)}>
        {ticks.map((tick) => <span key={tick} class="rule" style={{ bottom: height(tick * 3600) }}><span>{number(tick, 3)}</span></span>)}
        {bars.map((b, i) => (
          <div key={b.period} class={i === pointed ? "period lit" : "period"} data-period={b.period} onPointerEnter={() => point(i)}>
            {b.seconds.map((seconds, color) => seconds > 0 && <i key={color} style={{ height: height(seconds), background: colorName(color) }} />)}
            {i % every === 0 && <span>{format.format(new Date(b.period))}</span>}
          </div>
        ))}
      </div>
      <ul class="legend small" aria-label={rt("legend")}>
        {series.map((name, i) => (
          <li key={i}><i style={{ background: colorName(i) }} /><span class="clip">{name}</span> <b>{hours(pointed === null ? bars.reduce((sum, b) => sum + b.seconds[i]!, 0) : bar.seconds[i]!)}</b></li>
        ))}
      </ul>
    </figure>
  );
}
