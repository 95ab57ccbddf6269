import { computed, signal } from "@preact/signals";
import { kept } from "../lib/keep";
import { place, setQuery } from "../lib/router";
import type { Axis } from "./data";

/** How charts are drawn. */
export interface View {
  axis: Axis;
  logX: boolean;
  logY: boolean;
  /** Weight of the moving mean, 0 for none. */
  smoothing: number;
  /** Whether the y axis leaves out the outermost hundredths. */
  calm: boolean;
  /** Whether the y axis fits the best runs, in charts of several runs whose metric has a direction. */
  focus?: boolean;
  /** The part of the x axis that is shown; null for all. */
  zoom: readonly [number, number] | null;
}

/** The greatest weight that the server takes. */
export const maxSmoothing = 0.999;

const usual = kept("charts", { x: "step", log: "", smooth: "" });

/** How all charts of a page are drawn. It stands in the address, so that a reload and a colleague see the same; what it does not
 * say is as this browser had it last. */
export const view = computed<View>(() => {
  const query = place.value.searchParams;
  const say = (name: keyof typeof usual.value) => query.get(name) ?? usual.value[name] ?? "";
  const zoom = query.get("zoom")?.split("_").map(Number);
  return {
    axis: (["step", "epoch", "relative", "wall"] as const).find((a) => a === say("x")) ?? "step",
    logX: say("log").includes("x"),
    logY: say("log").includes("y"),
    smoothing: Math.min(Math.max(Number(say("smooth")) || 0, 0), maxSmoothing),
    // These two are never remembered, because they can hide runs.
    calm: query.get("calm") === "1",
    focus: query.get("y") === "best",
    zoom: zoom?.length === 2 && zoom[0]! < zoom[1]! ? [zoom[0]!, zoom[1]!] : null,
  };
});

/** Changes how charts are drawn. */
export function setView(change: Partial<View>): void {
  const next = { ...view.value, ...change };
  if (change.axis || change.logX !== undefined) next.zoom = change.zoom ?? null;
  const words = { x: next.axis, log: (next.logX ? "x" : "") + (next.logY ? "y" : "") || "no", smooth: String(next.smoothing) };
  usual.value = words;
  setQuery({ ...words, calm: next.calm ? "1" : null, y: next.focus ? "best" : null, zoom: next.zoom ? next.zoom.map((v) => Number(v.toPrecision(12))).join("_") : null });
}

/** Where the pointer or the keyboard is on the x axis: all charts of a page show the same place. top is in pixels of the chart
 * that was pointed at, null for the keyboard. */
export const crosshair = signal<{ x: number; by: object; left: number; top: number | null } | null>(null);
