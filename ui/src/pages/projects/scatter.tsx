import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Effect, EffectLevel, Ranking, ResultRow } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { value } from "../../lib/format";
import { setting, word, type Cell, type Trait } from "./values";

const high = 108;
const margin = { left: 46, right: 14, top: 8, bottom: 20 };

/** Plots each run's result against one setting, with the mean and spread at each value or range. */
export function Scatter({ effect, by, rows, ranking }: { effect: Effect; by: Trait; rows: readonly ResultRow[]; ranking: Ranking }) {
  const box = useRef<HTMLDivElement>(null);
  const [wide, measure] = useState(0);
  useLayoutEffect(() => {
    const see = new ResizeObserver(() => measure(box.current?.clientWidth ?? 0));
    see.observe(box.current!);
    return () => see.disconnect();
  }, []);
  const levels = effect.levels ?? [];
  const across = useMemo(() => axisOf(effect), [effect]);
  const x = (share: number) => margin.left + share * (wide - margin.left - margin.right);
  const [worst, best] = useMemo(() => range(rows, levels, ranking), [rows, effect]);
  const [bottom, top] = [Math.min(worst, best), Math.max(worst, best)];
  const y = (v: number) => margin.top + (top > bottom ? 1 - Math.min(Math.max((v - bottom) / (top - bottom), 0), 1) : 0.5) * (high - margin.top - margin.bottom);
  const marks = useMemo(() => {
    const paths = { completed: "", stopped: "", diverged: "" };
    for (const e of rows) {
      const at = across.at(by.of(e));
      if (at === null || !(e.outcome in paths)) continue;
      const left = (x(at) + across.jitter * (wide - 60) * (((e.id * 0.618034) % 1) - 0.5)).toFixed(1);
      if (e.outcome === "diverged") paths.diverged += `M${left} ${y(worst)}m-3-3l6 6m0-6l-6 6`;
      else paths[e.outcome as "completed" | "stopped"] += `M${left} ${y(e.value!).toFixed(1)}h0.01`;
    }
    return paths;
  }, [rows, across, wide]);
  const means = levels.map((l, i) => ({ l, at: across.levels[i] })).filter(({ l, at }) => l.mean !== null && at != null);
  const said = (l: EffectLevel) => `${effect.key} ${levelName(l)}: ${value(l.mean)}${l.deviation !== null ? ` ± ${value(Number(l.deviation.toPrecision(2)))}` : ""}, n = ${l.outcomes.completed}${l.outcomes.diverged ? `, ${t("sweeps.count.diverged", { n: l.outcomes.diverged })}` : ""}`;
  const every = Math.ceil((across.ticks.length * 48) / Math.max(wide - 60, 48));
  return (
    <div class="scatter" ref={box}>
      {wide > 0 && (
        <svg width={wide} height={high} role="img" aria-label={levels.map(said).join("; ")}>
          {[...new Set([bottom, (bottom + top) / 2, top])].map((v) => <g key={v}><line class="rule" x1={margin.left} x2={wide - margin.right} y1={y(v)} y2={y(v)} /><text x={margin.left - 6} y={y(v) + 4} text-anchor="end">{value(Number(v.toPrecision(3)))}</text></g>)}
          {across.ticks.map((m, i) => i % every === 0 && <text key={i} x={x(m.at)} y={high - 3} text-anchor="middle">{m.text.length > 10 ? `${m.text.slice(0, 9)}…` : m.text}</text>)}
          <path class="stopped" d={marks.stopped} />
          <path class="completed" d={marks.completed} />
          <path class="diverged" d={marks.diverged} />
          {across.ordered && <polyline class="mean" points={means.map(({ l, at }) => `${x(at!)},${y(l.mean!)}`).join(" ")} />}
          {means.map(({ l, at }) => (
            <g key={at} class="level">
              <title>{said(l)}</title>
              <line class="mean" x1={x(at!)} x2={x(at!)} y1={y(l.mean! - (l.deviation ?? 0))} y2={y(l.mean! + (l.deviation ?? 0))} />
              <circle cx={x(at!)} cy={y(l.mean!)} r="4" />
            </g>
          ))}
        </svg>
      )}
    </div>
  );
}

function levelName(l: EffectLevel): string {
  return l.value === null ? "–" : l.to == null ? setting(l.value) : `${setting(l.value)} … ${setting(l.to)}`;
}

/**
 * The axis range, from the worst value to the best. Bad outliers are clamped to the edge, since one
 * loss of 10,000 would flatten all others.
 */
function range(rows: readonly ResultRow[], levels: readonly EffectLevel[], ranking: Ranking): [number, number] {
  // Best first.
  const values = rows.filter((e) => e.value !== null && (e.outcome === "completed" || e.outcome === "stopped")).map((e) => e.value!);
  const [best = 0, usual = best, worst = best] = [values[0], values[Math.floor(values.length * 0.75)], values.at(-1)];
  const limit = usual === best || levels.length > values.length / 2 ? worst : best + 5 * (usual - best);
  return [ranking.goal === "min" ? Math.min(worst, limit) : Math.max(worst, limit), best];
}

interface Across {
  /** The position of a value from 0 to 1, or null if it has none. */
  at: (v: Cell) => number | null;
  levels: (number | null)[];
  ticks: { at: number; text: string }[];
  /** How far runs with the same value are spread, so that they do not overlap. */
  jitter: number;
  ordered: boolean;
}

/** Grid values are evenly spaced. Search values are placed on a linear or logarithmic scale. */
function axisOf(effect: Effect): Across {
  const levels = effect.levels ?? [];
  if (!levels.some((l) => l.to != null)) {
    const places = levels.map((_, i) => (i + 0.5) / levels.length);
    const byValue = new Map(levels.map((l, i) => [l.value === null || typeof l.value === "number" ? l.value : word(l.value), places[i]!]));
    return { at: (v) => byValue.get(v) ?? null, levels: places, ticks: levels.map((l, i) => ({ at: places[i]!, text: levelName(l) })), jitter: 0.4 / levels.length, ordered: levels.every((l) => typeof l.value === "number") };
  }
  const ends = levels.flatMap((l) => (typeof l.value === "number" ? [l.value, l.to ?? l.value] : []));
  const log = effect.log && ends[0]! > 0;
  const scale = log ? Math.log10 : (v: number) => v;
  const [from, to] = [scale(ends[0]!), scale(ends.at(-1)!)];
  const at = (v: Cell) => (typeof v === "number" ? 0.05 + (0.9 * (scale(v) - from)) / (to - from) : null);
  const ticks = [0, 1 / 3, 2 / 3, 1].map((s) => from + s * (to - from)).map((v) => Number((log ? 10 ** v : v).toPrecision(2)));
  return { at, levels: levels.map((l) => (typeof l.value === "number" ? (at(l.value)! + at(l.to ?? l.value)!) / 2 : null)), ticks: ticks.map((v) => ({ at: at(v)!, text: setting(v) })), jitter: 0, ordered: true };
}
