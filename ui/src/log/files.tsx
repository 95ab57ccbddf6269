import { useEffect, useState } from "preact/hooks";
import type { Detail } from "../api.gen";
import { t } from "../i18n/i18n";
import { track } from "../pending";
import { go, place } from "../lib/router";
import type { Which } from "./source";

/** Returns the files that the trainings of an attempt print to instead of its output. */
export function logFiles(run: Detail, attempt: number): string[] {
  return run.attempts?.find((a) => a.number === attempt)?.logs ?? [];
}

/**
 * Returns the newest file if the output was empty when the first one appeared, and otherwise "". It
 * returns null until that is known.
 */
export function useDefaultFile({ id, attempt, rank }: Which, files: string[]): string | null {
  const firstByte = `/api/queue/${id}/logs?attempt=${attempt}&rank=${rank}&max=1`;
  const hasFiles = files.length > 0;
  const [empty, setEmpty] = useState(hasFiles ? null : false);
  useEffect(() => {
    if (!hasFiles) return;
    const stop = new AbortController();
    // The view of the output reports errors.
    track(firstByte, fetch(firstByte, { signal: stop.signal }).then((response) => response.text()))
      .then((text) => setEmpty(text === ""), () => setEmpty(false));
    return () => stop.abort();
  }, [firstByte, hasFiles]);
  if (empty === null) return null;
  return empty ? files.at(-1) ?? "" : "";
}

/** Returns the address of a file's log, or of the output for "". */
export function logAddress(file: string): string {
  const query = new URLSearchParams(place.value.search);
  query.set("tab", "log");
  query.set("log", file);
  return `?${query}`;
}

/** Selects the output or one of the files. */
export function FileSelect({ files, file }: { files: string[]; file: string }) {
  return (
    <select name="log" aria-label={t("log.file")} value={file} onChange={(e) => go(logAddress(e.currentTarget.value))}>
      <option value="">{t("log.output")}</option>
      {files.map((name) => <option key={name} value={name}>{name}</option>)}
    </select>
  );
}
