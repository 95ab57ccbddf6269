import type { Metrics } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { get, Refused } from "../lib/http";
import { toast, wrong } from "../parts/toast";
import type { Line, Points } from "./data";
import { csv, save } from "./save";
import type { Subject } from "./trainings";

/** The most points that the server returns for a series in one response. */
const maxPoints = 20_000;

/** Returns the URL of a run's series, for Line.source. */
export function sourceOf({ id, training }: Subject, key: string, attempt?: number, smoothing = 0): string {
  return `/api/queue/${id}/metrics?key=${encodeURIComponent(key)}${training ? `&training=${training}` : ""}&smoothing=${smoothing}${attempt === undefined ? "" : `&attempt=${attempt}`}`;
}

/** Reads every value of a series. A long one comes in pages, which have no smoothed values. */
async function readPages(source: string): Promise<Points[]> {
  const whole = (await get<Metrics>(`${source}&points=${maxPoints}`)).series?.[0];
  if (whole && !whole.min) return [whole];
  const raw = source.replace(/&smoothing=[^&]*/, "");
  const pages: Points[] = [];
  for (let offset = 0; ;) {
    const page = (await get<Metrics>(`${raw}&points=${maxPoints}&offset=${offset}`)).series?.[0];
    if (!page) throw new Error("the series no longer exists");
    pages.push(page);
    offset += page.steps?.length ?? 0;
    if (!page.steps?.length || offset >= page.count) return pages;
  }
}

/**
 * Saves every value of a chart's lines, one per row, whatever its axes and zoom can show. A group's
 * mean is followed by its runs.
 */
export async function saveCSV(title: string, lines: readonly Line[]): Promise<void> {
  const rows: (string | number | null | undefined)[][] = [["line", "step", "time", "value", "min", "max", "smoothed"]];
  let merged = false;
  for (const line of lines.flatMap((l) => [l, ...(l.members ?? [])])) {
    let pages = [line.points];
    try {
      if (line.source) pages = await readPages(line.source);
    } catch (e) {
      return wrong(t("charts.csv.failed", { name: line.name, why: e instanceof Refused ? said(e.problem, "detail") : t("act.silent") }));
    }
    for (const p of pages) {
      merged ||= !!p.min && !line.band;
      p.steps?.forEach((step, i) => {
        const wall = p.wall?.[i];
        rows.push([line.name, step, wall ? new Date(wall * 1000).toISOString() : "", p.values?.[i] ?? (p.key === undefined ? null : NaN), p.min?.[i], p.max?.[i], p.smooth?.[i]]);
      });
    }
  }
  save(`${title}.csv`, new Blob(["\ufeff", csv(rows)], { type: "text/csv" }));
  if (merged) toast(t("charts.csv.merged"), { lasts: 10 });
}
