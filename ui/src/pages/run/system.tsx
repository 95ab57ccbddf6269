import type { ComponentProps } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Attempt, Detail, Device, History } from "../../api.gen";
import type { Line } from "../../charts/data";
import { LineChart } from "../../charts/line";
import { Sign } from "../../charts/readout";
import type { View } from "../../charts/settings";
import { t } from "../../i18n/i18n";
import { number, value } from "../../lib/format";
import { devices } from "../../live/live";
import { useRead } from "../../live/read";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Resources } from "./resources";
import { Stacks } from "./stacks";

/** The poll interval for a running experiment, in milliseconds. */
const pace = 10_000;
const gib = 2 ** 30;
/** The index of the dashed gray line style. */
const limitColor = 15;

type Values = readonly (number | null)[] | null;

/**
 * The charts that have values. Memory is in GiB, so that its axis ticks are round. If the machine
 * is known, its total memory is drawn as a line.
 */
function systemCharts(history: History, start: string | null, machine?: Device) {
  const times = history.times ?? [];
  const line = (name: string, color: number, values: Values, unit = 1): Line => ({
    id: name, name, color, start: start ? Date.parse(start) / 1000 : undefined,
    points: { steps: times, wall: times, values: (values ?? []).map((v) => (v === null ? null : v / unit)) as number[] },
  });
  const gpus = history.gpus ?? [];
  const cards = (of: "utilization" | "memory_used" | "temperature" | "power", unit = 1) => gpus.map((g, i) => line(`GPU ${g.index}`, i, g[of], unit));
  const total = (size: number | undefined) => (size ? [line(t("run.sys.total"), limitColor, times.map(() => size), gib)] : []);
  const share = (v: number) => `${number(v)}%`;
  const memory = (v: number) => `${number(v, v < 10 ? 2 : 1)} GiB`;
  const largest = Math.max(0, ...gpus.map((g) => machine?.gpus?.find((x) => x.index === g.index)?.memory_total ?? 0));
  return [
    { id: "gpu", title: t("run.sys.gpu"), lines: cards("utilization"), format: share, range: [0, 100] as const },
    { id: "gpumem", title: t("run.sys.gpumem"), lines: [...cards("memory_used", gib), ...total(largest)], format: memory, range: [0, largest / gib * 1.04] as const },
    { id: "temperature", title: t("temperature"), lines: cards("temperature"), format: (v: number) => `${number(v, 1)} °C` },
    { id: "power", title: t("power"), lines: cards("power"), format: (v: number) => `${number(v)} W`, range: [0, 0] as const },
    { id: "cpu", title: t("run.sys.cpu"), lines: [line(history.name, 0, history.cpu)], format: share, range: [0, 100] as const },
    { id: "memory", title: t("memory"), lines: [line(history.name, 0, history.memory, gib), ...total(machine?.memory.total)], format: memory, range: [0, (machine?.memory.total ?? 0) / gib * 1.04] as const },
  ].filter((c) => c.lines.some((l) => l.color !== limitColor && lastOf(l) !== undefined));
}

const lastOf = (l: Line) => (l.points.values as Values)?.findLast((v) => v !== null) ?? undefined;

/** A chart with the name and the last value of each line below it. */
function LegendChart(p: ComponentProps<typeof LineChart>) {
  const say = (l: Line) => (lastOf(l) === undefined ? "–" : (p.format ?? value)(lastOf(l)!));
  return (
    <div class="legended">
      <LineChart {...p} />
      <ul class="legend small">{p.lines.map((l) => <li key={l.id}><Sign color={l.color} /><span class="clip">{l.name}</span> <b>{say(l)}</b></li>)}</ul>
    </div>
  );
}

/** A run's stacks and resources, and the usage of its machine on the run's own time axis. */
export function System({ run, query, attempt }: { run: Detail; query: string; attempt: Attempt | undefined }) {
  const start = attempt?.started_at ?? null;
  const { answer: history, error } = useRead<History>(`/api/queue/${run.id}/system?${query}`, run.status === "running" ? pace : 0, [run.status, run.attempt]);
  const [zoom, mark] = useState<View["zoom"]>(null);
  const machine = devices.value?.find((d) => d.name === history?.name);
  const charts = useMemo(() => (history ? systemCharts(history, start, machine) : []), [history, start, machine?.memory.total, t("memory")]);
  const view: View = { axis: "relative", logX: false, logY: false, smoothing: 0, calm: false, zoom };
  return (
    <div class="pane charts">
      {!!error && <p class="warn" role="alert"><Refusal error={error} silent={t("log.away")} /></p>}
      <Stacks run={run} />
      <Resources attempt={attempt} />
      {!history && !error && <Skeleton height={320} />}
      {history && charts.length === 0 && <Empty title={t(run.status === "running" ? "run.sys.soon" : "run.sys.none")} />}
      <div class="grid">{charts.map((c) => <LegendChart key={c.id} view={view} onZoom={mark} {...c} />)}</div>
    </div>
  );
}
