import { useEffect, useMemo } from "preact/hooks";
import { t } from "../i18n/i18n";
import { useDefaultFile } from "./files";
import { plain, spans } from "./line";
import { Source } from "./source";
import { tracePart } from "./traceback";

/** The number of lines that fit the height in log.css. */
const shown = 10;

/**
 * The last lines of an attempt's output: live, or from the tail stored with a failed experiment.
 */
export function LastLines({ id, attempt, files, ended }: { id: number; attempt: number; files: string[]; ended: string | null }) {
  const file = useDefaultFile({ id, attempt, rank: 0 }, files) ?? "";
  const source = useMemo(() => (ended === null ? new Source({ id, attempt, rank: 0, file }) : null), [id, attempt, file, ended === null]);
  useEffect(() => () => source?.close(), [source]);
  void source?.changed.value;
  const lines = ended?.split("\n") ?? [];
  const missing = new Set<number>();
  const count = source && source.state.value !== "opening" ? source.blocks.lines : 0;
  for (let n = Math.max(0, count - 2 * shown); n < count; n++) {
    const line = source!.blocks.line(n);
    if ("missing" in line) for (const i of line.missing) missing.add(i);
    else lines.push(line.text);
  }
  useEffect(() => source?.want(missing));
  const last = lines.filter((line) => plain(line).trim()).slice(-shown);
  const state = source?.state.value;
  return (
    <div class="log last" role="log" aria-live="off" aria-label={t("run.tail")} tabIndex={0}>
      {last.map((line, n) => <div data-trace={tracePart((i) => plain(last[i]!), n) || undefined}>{spans(line).map((s) => (s.look ? <span class={s.look}>{s.text}</span> : s.text))}</div>)}
      {count === 0 && source && state !== "opening" && <span class="muted">{t(state === "away" ? "log.away" : "log.quiet")}</span>}
    </div>
  );
}
