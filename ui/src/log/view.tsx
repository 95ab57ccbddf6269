import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { rt } from "../i18n/results";
import { useKeys } from "../lib/keys";
import { t } from "../i18n/i18n";
import { age, bytes, exactly, number, percent, when } from "../lib/format";
import { kept } from "../lib/keep";
import { narrow } from "../lib/media";
import { go, place } from "../lib/router";
import { copy } from "../parts/copy";
import { Icon } from "../parts/icon";
import { Refusal } from "../parts/said";
import { Skeleton } from "../parts/skeleton";
import { toast } from "../parts/toast";
import { FileSelect, logAddress, useDefaultFile } from "./files";
import { Found, useSearch } from "./find";
import { plain, spans } from "./line";
import { useRows, type Mode } from "./rows";
import { ReadNumber } from "./rules";
import { anchored, placeOf, rowHeight, tall, windowOf } from "./scroll";
import { Source } from "./source";
import { tracePart } from "./traceback";

const wrap = kept("log-wrap", false);
const stamps = kept("log-timestamps", false);

/** Lines that the address names, counted from 1: #L8112 or #L8112-L8120. */
function named(): [number, number] | null {
  const m = /^#L(\d+)(?:-L?(\d+))?$/.exec(place.value.hash);
  if (!m) return null;
  const [a, b] = [Number(m[1]), Number(m[2] ?? m[1])];
  return [Math.min(a, b), Math.max(a, b)];
}

interface Props {
  id: number;
  project: string;
  attempt: number;
  /** Of the machine, when several run it together. */
  rank?: number;
  /** The line that says why it failed, to which #error in the address leads. */
  wrong?: string;
  /** The files that its trainings print to. */
  files: string[];
}

/** The output of an attempt, or one of its files. */
export function LogView(props: Props) {
  const { id, attempt, rank = 0, files } = props;
  const fallback = useDefaultFile({ id, attempt, rank }, files);
  const asked = place.value.searchParams.get("log");
  const file = ["", ...files].find((name) => name === asked) ?? fallback;
  return file === null ? <Skeleton rows={10} /> : <Log key={file} {...props} file={file} />;
}

function Log({ id, project, attempt, rank = 0, wrong = "", files, file }: Props & { file: string }) {
  const address = file && logAddress(file); // a link to a line must outlast the default
  const source = useMemo(() => new Source({ id, attempt, rank, file }), [id, attempt, rank, file]);
  useEffect(() => () => source.close(), [source]);
  const box = useRef<HTMLDivElement>(null);
  const rows = useRef<HTMLDivElement>(null);
  const input = useRef<HTMLInputElement>(null);
  const [at, scrolled] = useState({ top: 0, room: 600 });
  const follow = useSignal(!place.value.hash);
  const seen = useRef(0); // lines when following was paused
  const last = useRef(0);
  const search = useSearch(source);
  const [mode, setMode] = useState<Mode>("");
  const wanted = useRef<number | null>(null); // a line to show once it has a row

  void source.changed.value;
  const lines = source.blocks.lines;
  const opened = source.state.value !== "opening";
  const { rows: layout, found, flip } = useRows(source, mode);
  const filtered = mode === "warnings" || mode === "errors";
  const high = tall(layout.count);
  const part = windowOf(layout.count, at.top, at.room);
  const chosen = named();

  const missing = new Set<number>();
  const shown: ComponentChildren[] = [];
  const texts = new Map<number, string>();
  const textOf = (n: number): string => {
    if (!texts.has(n)) {
      const line = source.blocks.line(n);
      texts.set(n, "text" in line ? plain(line.text) : "");
    }
    return texts.get(n)!;
  };
  const timed = stamps.value && !file && source.times.recorded;
  let untimed: number | undefined; // the first visible offset whose time is not loaded
  let stampWidth = 8;
  for (let row = part.first; row < part.last; row++) {
    const { line: n, fold } = layout.at(row);
    const line = source.blocks.line(n);
    if ("missing" in line) for (const i of line.missing) missing.add(i);
    const at = timed && "from" in line ? source.times.at(line.from) : null;
    if (at === undefined && "from" in line) untimed ??= line.from;
    const stamp = at ? when(at, true).slice(narrow.value ? -8 : 0) : ""; // a phone has no room for the date
    stampWidth = Math.max(stampWidth, stamp.length + (stamp.match(/[가-힣]/g)?.length ?? 0));
    const look = [chosen && n + 1 >= chosen[0] && n + 1 <= chosen[1] && "chosen", search.lines.has(n) && "hit", search.now === n && "now"].filter(Boolean).join(" ");
    shown.push(
      <div key={fold ? `fold ${fold.from}` : n} class={`logline ${look}`} data-line={n + 1} data-trace={tracePart(textOf, n) || undefined}>
        <a href={`${address}#L${n + 1}`} tabIndex={-1} onClick={(e) => {
          if (filtered) show(n);
          if (!e.shiftKey || !chosen) return;
          e.preventDefault();
          go(`${address}#L${Math.min(chosen[0], n + 1)}-L${Math.max(chosen[0], n + 1)}`, true);
        }}>{n + 1}</a>
        {timed && <time dateTime={at ?? undefined} title={at ? exactly(at) : undefined}>{stamp}</time>}
        {fold && (
          <button type="button" class="fold" aria-expanded={fold.open} onClick={() => (pause(), flip(fold))}>
            <Icon name="down" size={12} />{t("log.fold", { epoch: fold.epoch, count: number(fold.to - fold.from) })}
          </button>
        )}
        <span>
          {"text" in line && spans(line.text).map((s) => (s.look ? <span class={s.look}>{s.text}</span> : s.text))}
          {"text" in line && line.cut > 0 && <em>{t("log.cut", { size: bytes(line.cut) })}</em>}
        </span>
      </div>,
    );
  }
  useEffect(() => source.want(missing));
  useEffect(() => void (untimed !== undefined && source.times.load(untimed)));

  const pause = () => {
    follow.value = false;
    seen.current = source.blocks.lines;
  };
  /** Shows a line among its neighbours, and follows no more. */
  const show = (n: number) => {
    const el = box.current!;
    const row = layout.rowOf(n);
    const fold = row < 0 && layout.foldOf(n);
    pause();
    wanted.current = filtered || fold ? n : null;
    if (filtered) setMode("");
    else if (fold) flip(fold);
    else el.scrollTop = placeOf(row < 0 ? layout.count - 1 : row, layout.count, el.clientHeight, wrap.value);
  };
  useLayoutEffect(() => {
    if (wanted.current !== null) show(wanted.current);
  }, [layout]);

  useLayoutEffect(() => {
    const el = box.current!;
    const see = new ResizeObserver(() => scrolled({ top: el.scrollTop, room: el.clientHeight }));
    see.observe(el);
    return () => see.disconnect();
  }, []);

  // After each change: the end stays in sight while it is followed, and rows of any height stand where the scroll bar says.
  useLayoutEffect(() => {
    const el = box.current!;
    // A position above the last one is the user's scrolling, whose event has not fired yet.
    if (el.scrollTop + el.clientHeight >= el.scrollHeight - 1) last.current = el.scrollTop;
    else if (follow.value && el.scrollTop >= last.current - 1) {
      el.scrollTop = el.scrollHeight;
      last.current = el.scrollTop;
      if (el.scrollTop !== at.top) scrolled({ top: el.scrollTop, room: el.clientHeight });
    }
    if (rows.current) rows.current.style.top = `${wrap.value ? anchored(rows.current, part.first, layout.count, at.top, el.clientHeight) : part.y}px`;
  });

  // A link to a line works in a new tab, and when somebody changes the address.
  const hash = place.value.hash;
  useEffect(() => {
    if (opened && hash === "#error") void error(wrong);
    if (!opened || !chosen) return;
    const n = Math.min(chosen[0], lines) - 1;
    const row = rows.current?.querySelector(`[data-line="${n + 1}"]`)?.getBoundingClientRect();
    const view = box.current!.getBoundingClientRect();
    if (!row || row.top < view.top || row.bottom > view.bottom) show(n);
  }, [hash, opened]);

  useEffect(() => {
    if (search.now !== null) show(search.now);
  }, [search.now, search.jumps]);

  const error = async (text = "") => {
    const n = await search.wrong(text);
    if (n === null) toast(t("log.noerror"));
    else go(`${address}#L${n + 1}`, true);
  };
  useKeys([
    { keys: "/", text: "log.find", run: () => input.current?.focus() },
    { keys: "n", text: "log.next", run: () => search.step(1) },
    { keys: "N", text: "log.previous", run: () => search.step(-1) },
    { keys: "e", text: "log.error", run: () => void error() },
    { keys: "f", text: "log.follow", run: () => (follow.value = !follow.value) },
    { keys: "w", text: "log.wrap", run: () => (wrap.value = !wrap.value) },
  ]);

  const fresh = lines - seen.current;
  const state = source.state.value;
  return (
    <section class="log" aria-label={t("log.name")}>
      <div class="tools">
        {files.length > 0 && <FileSelect files={files} file={file} />}
        <Found search={search} input={input} />
        <span class="space" />
        <span class="muted small state" data-state={state}>
          {state === "opening" ? t("log.opening", { share: percent(source.counted.value) })
            : state === "away" ? <Refusal error={source.error.value} silent={t("log.away")} />
            : state === "live" ? <><i class="live" /> {t("log.live")}{source.written.value > 0 && ` · ${t("log.written", { age: age(new Date(source.written.value).toISOString()) })}`}</>
            : t(lines === 1 ? "log.lines.one" : "log.lines", { count: number(lines) })}
        </span>
        {chosen && chosen[1] > chosen[0] && <button type="button" onClick={() => void copyLines(source, chosen)}>{t("log.copy", { count: number(chosen[1] - chosen[0] + 1) })}</button>}
        <select aria-label={t("log.mode")} value={mode} onChange={(e) => (setMode(e.currentTarget.value as Mode), (follow.value = true))}>
          {(["", "epochs", "warnings", "errors"] as const).map((m) => <option key={m} value={m}>{t(`log.mode.${m || "all"}`)}</option>)}
        </select>
        <button type="button" class="bare" onClick={() => void error()}>{t("log.error")}</button>
        {!file && <button type="button" class="bare" aria-pressed={stamps.value} onClick={() => (stamps.value = !stamps.value)}>{rt("log.times")}</button>}
        <button type="button" class="bare" aria-pressed={wrap.value} onClick={() => (wrap.value = !wrap.value)}>{t("log.wrap")}</button>
        <ReadNumber project={project} id={id} source={source} line={search.now ?? (chosen && chosen[0] - 1)} />
        <a class="button bare" href={source.url()} download={file.split("/").pop() || `run-${id}-attempt-${attempt}${rank ? `-rank-${rank}` : ""}.log`}>{t("log.download")}</a>
      </div>
      <div ref={box} class={`lines ${wrap.value ? "wrap" : ""}`} role="log" aria-live="off" aria-label={t("log.name")} tabIndex={0} onScroll={(e) => {
        const el = e.currentTarget;
        const end = el.scrollTop + el.clientHeight >= el.scrollHeight - rowHeight / 2;
        if (end) follow.value = true;
        else if (follow.value && el.scrollTop < last.current - 1) {
          follow.value = false;
          seen.current = source.blocks.lines;
        }
        last.current = el.scrollTop;
        scrolled({ top: el.scrollTop, room: el.clientHeight });
      }}>
        <div class="all" style={{ height: `${high}px` }}>
          <div ref={rows} class="rows" style={{ "--digits": String(lines).length, "--stamp": stampWidth }}>{shown}</div>
        </div>
        {!opened && <Skeleton rows={10} />}
        {filtered && lines > 0 && layout.count === 0 && <p class="muted none">{t(found?.done ? "log.nolines" : "log.seeking")}</p>}
        {opened && lines === 0 && <p class="muted none">{state === "away" ? "" : t(state === "live" ? "log.quiet" : "log.empty")}</p>}
      </div>
      {stamps.value && !file && !timed && <p class="muted small some" role="status">{rt("log.notimes")}</p>}
      {filtered && found && found.count > found.lines.length && <p class="muted small some">{t("log.some", { shown: number(found.lines.length), count: number(found.count) })}</p>}
      {!follow.value && (
        <button type="button" class="main more" onClick={() => (follow.value = true)}>
          <Icon name="down" size={14} /> <span aria-live="polite">{fresh > 0 && state === "live" ? t(fresh === 1 ? "log.fresh.one" : "log.fresh", { count: number(fresh) }) : t("log.end")}</span>
        </button>
      )}
    </section>
  );
}

/** So many lines are copied at once at most. */
const mostCopied = 10_000;

async function copyLines(source: Source, [from, to]: [number, number]): Promise<void> {
  const text: string[] = [];
  for (let n = from - 1; n < Math.min(to, source.blocks.lines, from - 1 + mostCopied); n++) {
    const line = await source.line(n);
    text.push(spans(line).map((s) => s.text).join(""));
  }
  if (await copy(text.join("\n"))) toast(t("log.copied", { count: number(text.length) }));
}
