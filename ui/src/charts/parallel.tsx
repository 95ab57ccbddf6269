import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../i18n/i18n";
import { MenuButton } from "../parts/menu";
import type { Signal } from "@preact/signals";
import { brief } from "./ticks";

/** One axis: a parameter or a result of the runs. */
export interface Dimension<R> {
  id: string;
  name: string;
  /** A number, a word, or null where a run has none. */
  of: (row: R) => number | string | null;
}

/** How a person has set an axis. Low and high are parts of its height, from the bottom. */
export interface Setting {
  log?: boolean;
  flip?: boolean;
  low?: number;
  high?: number;
}

/** The settings of all axes, as an address holds them. */
export function readSettings(text: string | null): Record<string, Setting> {
  try {
    return (JSON.parse(text ?? "{}") as Record<string, Setting> | null) ?? {};
  } catch {
    return {}; // an address that somebody cut short
  }
}

interface Props<R> {
  rows: readonly R[];
  /** The ID of a run, or the key of one of its trainings, such as "17.2". */
  id: (row: R) => number | string;
  dimensions: readonly Dimension<R>[];
  settings: Readonly<Record<string, Setting>>;
  set: (id: string, s: Setting | null) => void;
  /** The colour of a run's line, for styles. */
  paint: (row: R) => string;
  /** The line that stands out: a run's number, or what line gives for it. */
  lit: Signal<number | string | null>;
  line?: (row: R) => number | string;
}

interface Scale {
  /** The height of a value, 0 at the bottom to 1. */
  at: (v: number | string | null) => number | null;
  marks: { at: number; text: string }[];
  log?: boolean;
}

/** Whether numbers such as learning rates would crowd at the bottom of an even axis. */
function spansDecades(numbers: readonly number[]): boolean {
  const distinct = [...new Set(numbers)].sort((a, b) => a - b);
  const [min = 0, max = 0] = [distinct[0], distinct.at(-1)];
  return min > 0 && distinct.length > 2 && max >= 9.9 * min && distinct[(distinct.length - 1) >> 1]! < min + (max - min) / 3;
}

/** The scale of an axis: even or logarithmic for numbers, one place for each word else. */
function scaleOf(values: readonly (number | string | null)[], s: Setting): Scale {
  const turn = (y: number) => (s.flip ? 1 - y : y);
  const numbers = values.filter((v): v is number => typeof v === "number" && Number.isFinite(v));
  if (numbers.length > 0 && values.every((v) => v === null || typeof v === "number")) {
    const log = (s.log ?? spansDecades(numbers)) && Math.min(...numbers) > 0;
    const f = log ? Math.log10 : (v: number) => v;
    const [min, max] = [f(Math.min(...numbers)), f(Math.max(...numbers))];
    const distinct = [...new Set(numbers)].sort((a, b) => a - b);
    const at = (v: number | string | null) => (typeof v !== "number" || !Number.isFinite(v) ? null : turn(max > min ? (f(v) - min) / (max - min) : 0.5));
    const even = [0, 0.25, 0.5, 0.75, 1].map((y) => min + y * (max - min)).map((v) => (log ? 10 ** v : v));
    const spread = distinct.length <= 6 && distinct.every((v, i) => i === 0 || Math.abs(at(v)! - at(distinct[i - 1]!)!) > 0.07);
    return { at, log, marks: (spread ? distinct : even).map((v) => ({ at: at(v)!, text: brief(Number(v.toPrecision(3))) })) };
  }
  const words = [...new Set(values.filter((v) => v !== null).map(String))].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const at = (v: number | string | null) => (v === null ? null : turn(words.length > 1 ? words.indexOf(String(v)) / (words.length - 1) : 0.5));
  const every = Math.ceil(words.length / 12);
  return { at, marks: words.filter((_, i) => i % every === 0).map((w) => ({ at: at(w)!, text: w })) };
}

/** The rows whose values lie in what is taken of every axis. */
export function within<R>(rows: readonly R[], dimensions: readonly Dimension<R>[], settings: Readonly<Record<string, Setting>>): R[] {
  const limits = dimensions.filter((d) => settings[d.id]?.low !== undefined || settings[d.id]?.high !== undefined)
    .map((d) => ({ d, s: settings[d.id]!, scale: scaleOf(rows.map(d.of), settings[d.id]!) }));
  return rows.filter((r) => limits.every(({ d, s, scale }) => {
    const y = scale.at(d.of(r));
    return y !== null && y >= (s.low ?? 0) - 1e-9 && y <= (s.high ?? 1) + 1e-9;
  }));
}

const high = 260;
const head = 34;
const foot = 14;

/** Parallel coordinates: an axis for each dimension, a line for each run. What is marked on an axis leaves the other runs out. */
export function Parallel<R>(p: Props<R>) {
  const box = useRef<HTMLDivElement>(null);
  const [room, measure] = useState(800);
  useEffect(() => {
    const see = new ResizeObserver(() => measure(box.current!.clientWidth));
    see.observe(box.current!);
    return () => see.disconnect();
  }, []);
  const ds = p.dimensions;
  const wide = Math.max(room, ds.length * 96);
  const x = (i: number) => 48 + (i * (wide - 110)) / Math.max(1, ds.length - 1);
  const y = (share: number) => head + (1 - share) * (high - head - foot);
  const scales = ds.map((d) => scaleOf(p.rows.map(d.of), p.settings[d.id] ?? {}));
  const taken = new Set(within(p.rows, ds, p.settings));
  const path = (r: R) => {
    let line = "";
    let pen = "M";
    ds.forEach((d, i) => {
      const at = scales[i]!.at(d.of(r));
      if (at === null) pen = "M";
      else {
        line += `${pen}${x(i).toFixed(1)} ${y(at).toFixed(1)}`;
        pen = "L";
      }
    });
    return line;
  };
  if (ds.length < 2) return <p class="muted" ref={box as never}>{t("parallel.few")}</p>;
  const rows = [...p.rows].sort((a, b) => Number(taken.has(a)) - Number(taken.has(b)));
  return (
    <div class="parallel" ref={box}>
      <div class="scrolls" style={{ width: `${wide}px`, height: `${high}px` }}>
        <svg width={wide} height={high} role="img" aria-label={t("parallel")}>
          {rows.map((r) => {
            const id = p.id(r);
            const name = p.line?.(r) ?? id;
            const on = p.lit.value === name;
            return <path key={id} d={path(r)} class={`run ${taken.has(r) ? "" : "out"} ${on ? "lit" : p.lit.value !== null ? "dim" : ""}`} style={{ stroke: p.paint(r) }}
              onPointerEnter={() => taken.has(r) && (p.lit.value = name)} onPointerLeave={() => (p.lit.value = null)} />;
          })}
          {ds.map((d, i) => (
            <g key={d.id} class="axis">
              <line x1={x(i)} x2={x(i)} y1={y(1)} y2={y(0)} />
              {scales[i]!.marks.map((m) => <text key={m.text} x={x(i) + 7} y={y(m.at) + 4}>{m.text.length > 14 ? `${m.text.slice(0, 13)}…` : m.text}</text>)}
            </g>
          ))}
        </svg>
        {ds.map((d, i) => <AxisPart key={d.id} d={d} at={x(i)} wide={Math.min(96, x(1) - x(0) - 4) + (i > 0 && i < ds.length - 1 ? Math.max(0, Math.min(90, x(1) - x(0) - 100)) : 0)} top={y(1)} long={y(0) - y(1)} s={p.settings[d.id] ?? {}} log={!!scales[i]!.log} set={(s) => p.set(d.id, s)} />)}
      </div>
    </div>
  );
}

/** What a person can do with an axis: mark a part of it by pointer, or move its two ends by keys. */
function AxisPart<R>({ d, at, wide, top, long, s, log, set }: { d: Dimension<R>; at: number; wide: number; top: number; long: number; s: Setting; log: boolean; set: (s: Setting | null) => void }) {
  const from = useRef<number | null>(null);
  const low = s.low ?? 0;
  const up = s.high ?? 1;
  const mark = (a: number, b: number) => {
    const { low: _, high: __, ...rest } = s;
    const [l, h] = [Math.max(0, Math.min(a, b)), Math.min(1, Math.max(a, b))];
    set(l <= 0.001 && h >= 0.999 ? rest : { ...rest, low: Number(l.toFixed(3)), high: Number(h.toFixed(3)) });
  };
  const height = (e: PointerEvent) => 1 - (e.clientY - (e.currentTarget as Element).getBoundingClientRect().top) / long;
  const end = (name: "from" | "to", v: number, move: (v: number) => void) => (
    <div class="end" style={{ top: `${(1 - v) * long}px` }} role="slider" tabIndex={0} aria-orientation="vertical" aria-label={t(`parallel.${name}`, { name: d.name })}
      aria-valuemin={0} aria-valuemax={100} aria-valuenow={Math.round(v * 100)} onKeyDown={(e) => {
        const by = { ArrowUp: 0.02, ArrowRight: 0.02, PageUp: 0.2, ArrowDown: -0.02, ArrowLeft: -0.02, PageDown: -0.2, Home: -1, End: 1 }[e.key];
        if (by === undefined) return;
        e.preventDefault();
        e.stopPropagation();
        move(Math.max(0, Math.min(1, v + by)));
      }} />
  );
  return (
    <>
      <div class="name" style={{ left: `${at - wide / 2}px`, width: `${wide}px` }}>
        <MenuButton label={t("parallel.menu", { name: d.name })} class="bare" items={() => [
          { text: t("parallel.log"), on: log, run: () => set({ ...s, log: !log }) },
          { text: t("parallel.flip"), on: !!s.flip, run: () => set({ ...s, flip: !s.flip }) },
          (s.low !== undefined || s.high !== undefined) && { text: t("parallel.clear"), run: () => mark(0, 1) },
        ]}><span class="clip" title={d.name}>{d.name}</span></MenuButton>
      </div>
      <div class="track" style={{ left: `${at - 10}px`, top: `${top}px`, height: `${long}px` }}
        onPointerDown={(e) => {
          from.current = height(e);
          e.currentTarget.setPointerCapture(e.pointerId);
        }}
        onPointerMove={(e) => from.current !== null && Math.abs(height(e) - from.current) > 0.02 && mark(from.current, height(e))}
        onPointerUp={(e) => {
          if (from.current !== null && Math.abs(height(e) - from.current) <= 0.02) mark(0, 1);
          from.current = null;
        }}>
        {(low > 0 || up < 1) && <div class="taken" style={{ top: `${(1 - up) * long}px`, height: `${(up - low) * long}px` }} />}
        {end("to", up, (v) => mark(Math.min(low, v), v))}
        {end("from", low, (v) => mark(v, Math.max(up, v)))}
      </div>
    </>
  );
}
