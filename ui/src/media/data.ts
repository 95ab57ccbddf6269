import { useEffect, useRef, useState } from "preact/hooks";
import type { Media, MediaFiles, MediaSeries } from "../api.gen";
import { mt } from "../i18n/media";
import { number } from "../lib/format";
import { experiments } from "../live/live";
import { useRead } from "../live/read";

/** Identifies the run whose files are requested. Without an attempt, all attempts are combined. */
export interface Source { id: number; attempt?: number; rank?: number }

/** The fields needed to display a file. */
export interface Shown { path: string; attempt: number; size: number; modified_at: string }

type Query = Record<string, string | number | undefined>;

function address(from: Source, route: string, query: Query = {}): string {
  const all = Object.entries({ attempt: from.attempt || undefined, rank: from.rank || undefined, ...query }).filter(([, v]) => v !== undefined);
  return `/api/queue/${from.id}/${route}${all.length ? "?" : ""}${new URLSearchParams(all.map(([name, v]) => [name, String(v)]))}`;
}

/** The URL of a file on one of the routes that serve it. */
export function fileAddress(from: Source, route: "files" | "view" | "table" | "sandbox", file: Shown, query: Query = {}): string {
  // A rewritten file gets a new URL.
  const version = route === "view" ? `${file.size}-${Date.parse(file.modified_at)}` : undefined;
  return address({ ...from, attempt: file.attempt }, `${route}/${file.path.split("/").map(encodeURIComponent).join("/")}`, { version, ...query });
}

/**
 * Poll intervals in milliseconds: while an experiment runs, and while its files are still being
 * listed.
 */
const pace = { running: 4000, listing: 300 };

/** Polls a path while the experiments run, or while the node is still listing their files. */
export function useGrowing<T>(path: string, ids: readonly number[], listing: (answer: T) => boolean): { answer: T | null; error: unknown } {
  const [hurry, set] = useState(false);
  const running = ids.filter((id) => experiments.value.get(id)?.status === "running");
  const read = useRead<T>(path, hurry ? pace.listing : running.length ? pace.running : 0, [running.join()]);
  useEffect(() => set(!!read.answer && listing(read.answer)), [read.answer]);
  return read;
}

/** The media series of an experiment, updated live. */
export function useMedia(from: Source): { answer: Media | null; error: unknown } {
  return useGrowing<Media>(address(from, "media"), [from.id], (m) => m.listing);
}

/**
 * Fetches some files of a series. The last response is retained until the next arrives, so nothing
 * flickers while a slider moves.
 */
export function useFiles(from: Source, series: MediaSeries, query: Query): { answer: MediaFiles | null; error: unknown } {
  const { answer, error } = useRead<MediaFiles>(address(from, "media/files", { series: series.id, ...query }), 0, [series.files, series.newest.modified_at]);
  const last = useRef(answer);
  last.current = answer ?? last.current;
  return { answer: last.current, error };
}

/** A step label such as "epoch 12", with the word that the file names use. */
export function stepName(axis: string, step: number): string {
  return mt(`media.at.${axis as "epoch" | "step" | "number"}`, { n: number(step, 2) });
}

export function seriesName(s: MediaSeries): string {
  return s.dir === "." ? mt("media.top") : s.dir;
}

export const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
