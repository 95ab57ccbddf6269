import { useEffect, useRef, useState } from "preact/hooks";
import type { Media, MediaFiles, MediaSeries } from "../api.gen";
import { t } from "../i18n/i18n";
import { number } from "../lib/format";
import { experiments } from "../live/live";
import { useRead } from "../live/read";

/** Whose files are meant. Without an attempt, those of all attempts together. */
export interface Source { id: number; attempt?: number; rank?: number }

/** What is needed to show a file. */
export interface Shown { path: string; attempt: number; size: number; modified_at: string }

type Query = Record<string, string | number | undefined>;

function address(from: Source, route: string, query: Query = {}): string {
  const all = Object.entries({ attempt: from.attempt || undefined, rank: from.rank || undefined, ...query }).filter(([, v]) => v !== undefined);
  return `/api/queue/${from.id}/${route}${all.length ? "?" : ""}${new URLSearchParams(all.map(([name, v]) => [name, String(v)]))}`;
}

/** The address of a file on one of the routes that give it. */
export function fileAddress(from: Source, route: "files" | "view" | "table" | "sandbox", file: Shown, query: Query = {}): string {
  const version = route === "view" ? `${file.size}-${Date.parse(file.modified_at)}` : undefined; // a file that is written again gets a new address
  return address({ ...from, attempt: file.attempt }, `${route}/${file.path.split("/").map(encodeURIComponent).join("/")}`, { version, ...query });
}

/** Milliseconds between two questions: while an experiment runs, and while its files are still being listed. */
const pace = { running: 4000, listing: 300 };

/** Reads what grows while experiments run, or while the node is still listing their files. */
export function useGrowing<T>(path: string, ids: readonly number[], listing: (answer: T) => boolean): { answer: T | null; error: unknown } {
  const [hurry, set] = useState(false);
  const running = ids.filter((id) => experiments.value.get(id)?.status === "running");
  const read = useRead<T>(path, hurry ? pace.listing : running.length ? pace.running : 0, [running.join()]);
  useEffect(() => set(!!read.answer && listing(read.answer)), [read.answer]);
  return read;
}

/** The series of an experiment, live. */
export function useMedia(from: Source): { answer: Media | null; error: unknown } {
  return useGrowing<Media>(address(from, "media"), [from.id], (m) => m.listing);
}

/** Some files of a series. The last answer stays until the next has come, so nothing flickers while a slider moves. */
export function useFiles(from: Source, series: MediaSeries, query: Query): { answer: MediaFiles | null; error: unknown } {
  const { answer, error } = useRead<MediaFiles>(address(from, "media/files", { series: series.id, ...query }), 0, [series.files, series.newest.modified_at]);
  const last = useRef(answer);
  last.current = answer ?? last.current;
  return { answer: last.current, error };
}

/** "epoch 12", in the word that the names of the files use. */
export function stepName(axis: string, step: number): string {
  return t(`media.at.${axis as "epoch" | "step" | "number"}`, { n: number(step, 2) });
}

export function seriesName(s: MediaSeries): string {
  return s.dir === "." ? t("media.top") : s.dir;
}

export const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
