import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Comparison, Metrics, MetricSeries } from "../api.gen";
import { t } from "../i18n/i18n";
import { latest } from "../lib/format";
import { get } from "../lib/http";
import { kept } from "../lib/keep";
import { Skeleton } from "../parts/skeleton";
import type { Props } from "./charts";
import { means, patch, stepsIn, type Line } from "./data";
import { sourceOf } from "./export";
import type { Direction } from "./focus";
import { LineChart } from "./line";
import { Sign } from "./readout";
import { setView, view } from "./settings";
import { byTraining, curvesOf, keyOf, type Curves } from "./trainings";

export const pinned = kept<readonly string[]>("pinned metrics", []);

/** The number of points to request per line for a given number of runs. */
export const pointsFor = (runs: number) => Math.max(120, Math.min(1000, Math.round(8000 / runs)));

export async function ask(ids: string, attempt: number | undefined, query: string, signal: AbortSignal): Promise<readonly Curves[]> {
  if (attempt !== undefined) return byTraining([await get<Metrics>(`/api/queue/${ids}/metrics?attempt=${attempt}&${query}&training=each`, signal)]);
  return byTraining((await get<Comparison>(`/api/metrics?id=${ids}&${query}`, signal)).runs ?? []);
}

/** Whether the page has preloaded the points of a series for all runs that have it. */
function brought(p: Props, name: string): boolean {
  return p.first?.smoothing === view.peek().smoothing && p.runs.every((r) => {
    const m = p.first!.runs.find((x) => x.experiment === r.id);
    return m && !r.training && !m.series?.some((s) => s.key === name && !s.steps);
  });
}

/**
 * A chart of one metric across runs, or of several series of one run. It fetches its points once it
 * is near the viewport, and again when there are more.
 */
export function Metric({ keys, p, ids, epochs, count, tools }: { keys: readonly string[]; p: Props; ids: string; epochs: string | undefined; count: number; tools: ComponentChildren }) {
  const name = keys.join(" · ");
  const box = useRef<HTMLDivElement>(null);
  const [near, see] = useState(false);
  const [whole, setWhole] = useState<readonly Curves[] | null>(() => (keys.every((key) => brought(p, key)) ? p.first!.runs : null));
  const [part, setPart] = useState<{ zoom: string; runs: readonly Curves[] } | null>(null);
  const v = view.value;
  useEffect(() => {
    const o = new IntersectionObserver((all) => see(all.at(-1)!.isIntersecting), { rootMargin: "300px", scrollMargin: "300px" } as IntersectionObserverInit);
    o.observe(box.current!);
    return () => o.disconnect();
  }, []);

  const lines = (runs: readonly Curves[] | null): Line[] => p.runs.flatMap((r) => {
    const m = curvesOf(runs, r);
    return keys.flatMap((key, i) => {
      const s = m?.series?.find((x) => x.key === key);
      const who = keys.length > 1 ? { id: key, name: key, color: r.color + i } : { id: keyOf(r), name: r.name, color: r.color };
      return s?.steps ? [{ ...who, points: s, source: sourceOf(r, key, p.attempt, v.smoothing), start: r.start ? Date.parse(r.start) / 1000 : undefined, epochs: m!.series!.find((x) => x.key === epochs) }] : [];
    });
  });
  const each = p.attempt === undefined && p.runs.some((r) => r.training) ? "&training=each" : "";
  const query = `${keys.map((key) => `key=${encodeURIComponent(key)}`).join("&")}${each}&points=${pointsFor(p.runs.length)}&smoothing=${v.smoothing}${v.axis === "epoch" && epochs ? `&key=${encodeURIComponent(epochs)}` : ""}`;
  const wanted = `${ids} ${p.attempt} ${query} ${count}`;
  const have = useRef(whole && v.axis !== "epoch" ? wanted : "");
  useEffect(() => {
    if (!near || have.current === wanted) return;
    const stop = new AbortController();
    // The metrics list shows the error.
    ask(ids, p.attempt, query, stop.signal).then((runs) => ((have.current = wanted), setWhole(runs)), () => {});
    return () => stop.abort();
  }, [near, wanted]);
  const zoom = v.zoom?.join();
  useEffect(() => {
    if (!near || !v.zoom || !whole) return;
    const [from, to] = stepsIn(lines(whole), v.axis, v.zoom);
    if (from > to) return;
    const stop = new AbortController();
    ask(ids, p.attempt, `${query}&from=${from}&to=${to}`, stop.signal).then((runs) => setPart({ zoom: zoom!, runs }), () => {});
    return () => stop.abort();
  }, [near, whole, zoom]);

  const shown = useMemo(() => {
    const fine = part && part.zoom === zoom ? part.runs : null;
    const runs = !fine ? whole : (whole ?? []).map((m): Curves => {
      const better = curvesOf(fine, { id: m.experiment, training: m.training })?.series ?? [];
      return { ...m, series: (m.series ?? []).map((s): MetricSeries => {
        const exact = better.find((x) => x.key === s.key);
        return exact?.steps && s.key !== epochs ? patch(s, exact) : s;
      }) };
    });
    const all = lines(runs);
    if (!p.grouped) return all;
    const groups = new Map<string, Line[]>();
    for (const l of all) {
      const g = p.runs.find((r) => keyOf(r) === l.id)!.group ?? "";
      groups.set(g, [...(groups.get(g) ?? []), l]);
    }
    return means([...groups].map(([name, list]) => ({ name, color: list[0]!.color, lines: list })));
  }, [whole, part, zoom, p.runs, p.grouped]);

  const last = (key: string) => {
    const s = curvesOf(whole, p.runs[0]!)?.series?.find((x) => x.key === key);
    return s && latest(s);
  };
  const star = keys.some((key) => pinned.value.includes(key));
  const legend = keys.length > 1 && keys.map((key, i) => <span key={key}>{i > 0 && " "}<Sign color={p.runs[0]!.color + i} /> {key} <output><span class="muted small">{t("last")} </span>{last(key)}</output></span>);
  return (
    <div ref={box} class="metric">
      {whole === null ? <figure class="chart waits" aria-label={name} aria-busy="true"><header><h2 class="clip" title={name}>{name}</h2></header><div class="plotroom"><Skeleton height={120} /></div></figure> : (
        <LineChart title={name} heading={legend} lines={shown} view={v} onZoom={(z) => setView({ zoom: z })} {...(p.lit && !legend ? { lit: p.lit } : {})}
          tools={tools} direction={p.runs.length > 1 ? (p.goals?.[name] as Direction | undefined) : undefined} onUnfocus={() => setView({ focus: false })}
          extra={star && <span title={t("charts.pinned")} aria-label={t("charts.pinned")} role="img">★</span>}
          menu={[{ text: t("charts.pin"), on: star, run: () => (pinned.value = star ? pinned.value.filter((x) => !keys.includes(x)) : [...pinned.value, keys[0]!]) }]} />
      )}
    </div>
  );
}
