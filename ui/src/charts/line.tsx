import { signal, useSignalEffect, type Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type uPlot from "uplot";
import { language, t } from "../i18n/i18n";
import { rt } from "../i18n/results";
import { number, value } from "../lib/format";
import { Dialog } from "../parts/dialog";
import { MenuButton, type Item } from "../parts/menu";
import { looks } from "./colors";
import { draw, unitOf, nearest, type Line, type Trace } from "./data";
import { saveCSV } from "./export";
import { focusRange, type Direction } from "./focus";
import { Legend } from "./legend";
import { Numbers } from "./numbers";
import { emphasize, lineNear, plot, tableOf } from "./plot";
import { Readout, Tip } from "./readout";
import { savePNG } from "./save";
import { crosshair, type View } from "./settings";
import { placeName } from "./ticks";

interface Props {
  title: string;
  /** Stands in place of the title, such as the title with the signs of its lines. */
  heading?: ComponentChildren;
  lines: readonly Line[];
  view: View;
  /** Called with the part of the x axis that somebody marked, and with null when all is wanted again. */
  onZoom?: (zoom: readonly [number, number] | null) => void;
  /** The line that stands out; the chart sets it, too, when the pointer is near one. */
  lit?: Signal<Line["id"] | null>;
  /** Writes a value with its unit. */
  format?: (v: number) => string;
  /** The y axis shows at least from here to there. */
  range?: readonly [number, number];
  /** What stands beside the title. */
  extra?: ComponentChildren;
  menu?: Item[];
  /** Height of the plot in pixels. By default it grows with the width. */
  high?: number;
  /** Which values are better. With it, view.focus fits the y axis to the best lines. */
  direction?: Direction | undefined;
  /** Called when the user asks for the full y range. */
  onUnfocus?: () => void;
  /** Controls that the full-screen view shows above the chart. */
  tools?: ComponentChildren;
  /** Set for the chart inside the full-screen view. */
  full?: boolean;
}

/** One chart of any number of lines over a common x axis. */
export function LineChart(p: Props) {
  const { axis, logX, logY, calm, zoom } = p.view;
  const drawn = useMemo(() => draw(p.lines, axis, logX, logY), [p.lines, axis, logX, logY]);
  const traces = drawn.traces;
  const unit = unitOf(p.lines, axis);
  const say = p.format ?? value;
  const box = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot | null>(null);
  const own = useMemo(() => signal<Line["id"] | null>(null), []);
  const lit = p.lit ?? own;
  const direction = p.view.focus ? p.direction : undefined;
  const focus = useMemo(() => (direction ? focusRange(traces, direction, zoom, logY) : null), [traces, direction, zoom?.[0], zoom?.[1]]);
  const newest = useRef({ p, traces, focus });
  newest.current = { p, traces, focus };
  const [table, showTable] = useState(false);
  const [full, showFull] = useState(false);

  // New data goes into the same chart; another chart is made only when its form changes.
  const form = JSON.stringify([axis, unit, logX, logY, calm, direction, looks.value, language.value, p.range, traces.map((x) => [x.line.id, x.line.color, !!x.raw, !!x.low, !!x.line.points.smooth])]);
  useLayoutEffect(() => {
    const el = box.current!;
    const u = plot(el, { axis: unit, logX, logY, calm, range: p.range, say, title: p.title, focus: () => newest.current.focus }, () => newest.current.traces);
    chart.current = u;
    const see = new ResizeObserver(() => el.clientWidth > 0 && u.setSize({ width: el.clientWidth, height: el.clientHeight }));
    see.observe(el);
    guide(u, own, lit, newest, say);
    return () => {
      see.disconnect();
      if (crosshair.peek()?.by === own) crosshair.value = null;
      u.destroy();
      chart.current = null;
    };
  }, [form]);
  useLayoutEffect(() => {
    const u = chart.current!;
    const [min, max] = ends(traces, zoom);
    u.batch(() => {
      u.setData(tableOf(traces), false);
      u.setScale("x", { min, max });
    });
    Object.assign(u.over.dataset, { lines: traces.length, from: min, to: max, smooth: traces.some((x) => x.line.points.smooth) });
  }, [form, traces, zoom?.[0], zoom?.[1]]);
  useSignalEffect(() => {
    const at = crosshair.value;
    const u = chart.current;
    if (u && at?.by !== own) u.setCursor(at ? { left: u.valToPos(at.x, "x"), top: 0 } : { left: -10, top: -10 }, false);
  });
  useSignalEffect(() => {
    const id = lit.value;
    if (chart.current) emphasize(chart.current, newest.current.traces, id);
  });
  useEffect(() => {
    if (lit.value !== null) emphasize(chart.current!, traces, lit.value);
  }, [form]);

  const notes = [
    drawn.unplaced > 0 && t(axis === "epoch" ? "charts.noepochs" : "charts.notime", { n: drawn.unplaced }),
    drawn.hidden > 0 && t("charts.hidden", { n: number(drawn.hidden) }),
    ...traces.filter((x) => x.diverged !== undefined).slice(0, 3).map((x) => t("charts.diverged", { name: traces.length > 1 ? x.line.name : p.title, step: number(x.line.points.diverged!, 2) })),
  ].filter(Boolean);
  const downloads = [
    { text: t("charts.png"), run: () => savePNG(p.title, chart.current!, newest.current.traces) },
    { text: t("charts.csv"), run: () => saveCSV(p.title, newest.current.p.lines) },
  ];
  const lastOf = (x: Trace): string => {
    const y = x.ys.findLast((v) => v !== null);
    return `${t("last")} ${x.diverged !== undefined ? "NaN" : y == null ? "–" : say(y)}`;
  };
  return (
    <figure class="chart" aria-label={sentence(p.title, traces, say)}>
      <header>
        {!p.full && <h2 class="clip" title={p.title}>{p.heading || p.title}</h2>}
        {p.extra}
        <span class="space" />
        <Readout traces={traces} lit={lit} say={say} axis={unit} />
        {focus && p.onUnfocus && <button type="button" class="link small unfocus" title={rt("chart.unfocus.why")} onClick={p.onUnfocus}>{rt("chart.unfocus")}</button>}
        {p.full ? downloads.map((d) => <button key={d.text} type="button" class="bare" onClick={() => void d.run()}>{d.text}</button>) : (
          <>
            <button type="button" class="bare expand" aria-label={rt("chart.full.of", { name: p.title })} title={rt("chart.full")} onClick={() => showFull(true)}>
              <svg width="14" height="14" viewBox="0 0 16 16" aria-hidden="true"><path d="M9.5 2.5h4v4M13.5 2.5L9 7M6.5 13.5h-4v-4M2.5 13.5L7 9" /></svg>
            </button>
            <MenuButton label={t("charts.menu", { name: p.title })} items={() => [
              { text: t("charts.table"), run: () => showTable(true) },
              ...downloads,
              zoom && p.onZoom && { text: t("charts.all"), run: () => p.onZoom!(null) },
              ...(p.menu?.length ? ["-" as const, ...p.menu] : []),
            ]} />
          </>
        )}
      </header>
      <div class="plot" style={p.high && !p.full ? { height: `${p.high}px` } : {}}>
        <div class="canvas" ref={box} />
        <Tip by={own} traces={traces} lit={lit} say={say} axis={unit} />
        {traces.length === 0 && <p class="none muted">{t("charts.empty")}</p>}
      </div>
      {notes.length > 0 && <figcaption class="muted small">{notes.join(" · ")}</figcaption>}
      {table && <Numbers title={p.title} axis={unit} traces={traces} say={say} close={() => showTable(false)} />}
      {full && (
        <Dialog title={p.title} kind="wide" close={() => showFull(false)}>
          <div class="fullscreen">
            {p.tools}
            <LineChart {...p} lit={lit} full />
            <Legend entries={traces.map((x) => ({ ...x.line, note: lastOf(x) }))} lit={lit} />
          </div>
        </Dialog>
      )}
    </figure>
  );
}

/** What somebody hears who cannot see the chart. */
function sentence(title: string, traces: readonly Trace[], say: (v: number) => string): string {
  if (traces.length > 1) return t("charts.many", { name: title, n: traces.length });
  const real = traces[0]?.ys.filter((y) => y !== null) ?? [];
  const last = real.at(-1);
  if (traces[0]?.diverged !== undefined) return `${title}: NaN`;
  if (last === undefined) return t("charts.none", { name: title });
  const before = real[Math.floor(real.length * 0.9) - 1] ?? last;
  return t("charts.one", { name: title, value: say(last), way: t(last < before ? "charts.falling" : last > before ? "charts.rising" : "charts.level") });
}

/** The ends of the x axis. */
function ends(traces: readonly Trace[], zoom: View["zoom"]): [number, number] {
  if (zoom) return [zoom[0], zoom[1]];
  const min = Math.min(...traces.map((x) => x.xs[0]!));
  const max = Math.max(...traces.map((x) => x.xs.at(-1)!));
  if (!Number.isFinite(min)) return [0, 1];
  return min < max ? [min, max] : [min * 0.9, max * 1.1 || 1];
}

/** Makes a plot answer the pointer and the keyboard. It is a slider over the x axis for those who cannot see it. */
function guide(u: uPlot, own: object, lit: Signal<Line["id"] | null>, newest: { current: { p: Props; traces: readonly Trace[] } }, say: (v: number) => string): void {
  const over = u.over;
  const tell = () => {
    const at = crosshair.peek();
    const { p, traces } = newest.current;
    const x = at?.by === own ? at.x : (u.scales.x!.max ?? 0);
    const words = traces.slice(0, 8).map((l) => `${traces.length > 1 ? `${l.line.name} ` : ""}${l.ys[nearest(l.xs, x)] == null ? "–" : say(l.ys[nearest(l.xs, x)]!)}`);
    for (const [name, text] of Object.entries({ valuemin: u.scales.x!.min ?? 0, valuemax: u.scales.x!.max ?? 1, valuenow: x, valuetext: `${placeName(unitOf(p.lines, p.view.axis), x)}: ${words.join(", ")}` })) {
      over.setAttribute(`aria-${name}`, String(text));
    }
  };
  over.tabIndex = 0;
  over.setAttribute("role", "slider");
  over.setAttribute("aria-label", t("charts.cursor", { name: newest.current.p.title }));
  tell();
  u.hooks.setData = [tell];

  const point = (left: number, top: number | null) => {
    const xs = newest.current.traces.map((l) => l.xs[nearest(l.xs, u.posToVal(left, "x"))]!).sort((a, b) => a - b);
    // The values that are told are those of points, so the place is that of the nearest point and not one between two steps.
    crosshair.value = { x: xs[nearest(xs, u.posToVal(left, "x"))] ?? u.posToVal(left, "x"), by: own, left, top };
    if (top !== null) lit.value = newest.current.traces.length > 1 ? lineNear(u, newest.current.traces, left, top) : null;
  };
  over.addEventListener("pointermove", (e) => {
    const at = over.getBoundingClientRect();
    point(e.clientX - at.left, e.clientY - at.top);
  });
  over.addEventListener("pointerleave", () => {
    crosshair.value = null;
    lit.value = null;
  });
  over.addEventListener("blur", () => {
    if (crosshair.peek()?.by === own) crosshair.value = null;
  });
  u.hooks.setSelect = [() => {
    const { left, width } = u.select;
    u.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
    if (width > 4) newest.current.p.onZoom?.([u.posToVal(left, "x"), u.posToVal(left + width, "x")]);
  }];
  over.addEventListener("dblclick", () => newest.current.p.onZoom?.(null));
  over.addEventListener("keydown", (e) => {
    const xs = u.data[0];
    const { min, max } = u.scales.x!;
    if (xs.length === 0 || min == null || max == null || e.ctrlKey || e.metaKey || e.altKey) return;
    const at = crosshair.peek()?.by === own ? crosshair.peek()!.x : max;
    const first = nearest(xs, min);
    const last = nearest(xs, max, "before");
    const i = nearest(xs, at);
    const leap = Math.max(1, Math.round((last - first) / 10));
    const to = { ArrowLeft: i - 1, ArrowRight: i + 1, ArrowDown: i - 1, ArrowUp: i + 1, PageDown: i - leap, PageUp: i + leap, Home: first, End: last }[e.key];
    const span = (max - min) / 4;
    if (to !== undefined) {
      const left = u.valToPos(xs[Math.min(Math.max(to, first), last)]!, "x");
      u.setCursor({ left, top: 0 }, false);
      point(left, null);
      tell();
    } else if (e.key === "+" || e.key === "=") newest.current.p.onZoom?.([Math.max(min, at - span), Math.min(max, at + span)]);
    else if (newest.current.p.view.zoom && (e.key === "-" || e.key === "Escape")) newest.current.p.onZoom?.(null);
    else return;
    e.preventDefault();
    e.stopPropagation();
  });
}
