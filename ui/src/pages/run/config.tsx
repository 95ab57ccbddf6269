import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Detail, Queue } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { Refused } from "../../lib/http";
import { place, setQuery } from "../../lib/router";
import { shownName } from "../../lib/label";
import { track } from "../../pending";
import { useRead } from "../../live/read";
import { Comparison } from "../../parts/comparison";
import { Copy } from "../../parts/copy";
import { Refusal } from "../../parts/said";
import { Shipped } from "./shipped";

async function textOf(id: number, signal: AbortSignal): Promise<string> {
  const answer = await track("config", fetch(`/api/queue/${id}/config`, { signal }));
  if (!answer.ok) throw new Refused(answer.status, await answer.json());
  return track("config", answer.text());
}

/**
 * What a run used, compared with another run, and its config as it was handed on. A rerun is
 * compared with its original unless the URL says with=0.
 */
export function Config({ run }: { run: Detail }) {
  const other = Number(place.value.searchParams.get("with") ?? run.rerun_of) || 0;
  const [mine, setMine] = useState<string | null>(null);
  const [error, fail] = useState<unknown>(null);
  useEffect(() => {
    const stop = new AbortController();
    textOf(run.id, stop.signal).then(setMine, (e) => stop.signal.aborted || fail(e));
    return () => stop.abort();
  }, [run.id]);
  const values = useMemo(() => valuesOf(mine ?? "", run), [mine, run.id]);
  return (
    <div class="config">
      <div class="tools">
        <Other run={run} chosen={other} />
        {!!error && <span class="bad" role="alert"><Refusal error={error} silent={t("charts.silent")} /></span>}
        <span class="space" />
        {mine && <Copy text={mine} label={t("copy")} />}
        <a class="button bare" href={`/api/queue/${run.id}/config`} download={`run-${run.id}.yaml`}>{t("log.download")}</a>
      </div>
      <div class="sides">
        <div>
          <Comparison ids={other && other !== run.id ? [other, run.id] : [run.id]} version={`${run.status} ${run.started_at} ${run.attempt}`} />
          {run.spec.code && <Shipped key={run.spec.code} digest={run.spec.code} />}
        </div>
        <pre role="group" tabIndex={0} aria-label={t("run.config")}>
          {mine?.trim() && mine.trimEnd().split("\n").map((line, i) => <div key={i}><Yaml line={line} /><Resolved line={line} values={values} /></div>)}
          {mine !== null && !mine.trim() && <div class="muted">{t("run.noconfig")}</div>}
        </pre>
      </div>
    </div>
  );
}

/** Chooses the experiment to compare with, by name or by number. It offers those of the same project, and any that the typed text finds. */
function Other({ run, chosen }: { run: Detail; chosen: number }) {
  const [typed, type] = useState<string | null>(null);
  const numbered = /^\s*(?:#(\d+)\b|(\d+)\s*$)/;
  const words = typed === null || numbered.test(typed) ? "" : typed.replaceAll('"', " ").trim();
  const found = useRead<Queue>(`/api/queue?limit=100&sort=-id&${words ? `text=${encodeURIComponent(`"${words}"`)}` : `project=${encodeURIComponent(run.project)}`}`, 0).answer;
  const others = (found?.experiments ?? []).filter((e) => e.id !== run.id && !e.hidden);
  const label = (e: { id: number; name: string; label?: string }) => `#${e.id} ${shownName(e)}`;
  const choose = (text: string) => {
    const number = numbered.exec(text);
    const id = number ? Number(number[1] ?? number[2]) : text.trim() ? (others.find((e) => e.name === text.trim()) ?? (words ? others[0] : undefined))?.id : 0;
    if (id === undefined) return;
    setQuery({ with: id || run.rerun_of ? String(id) : null });
    type(null);
  };
  return (
    <label>
      {t("run.with")}
      <input list="run-others" placeholder={t("run.with.how")} value={typed ?? (chosen ? label(others.find((e) => e.id === chosen) ?? { id: chosen, name: "" }) : "")}
        onInput={({ currentTarget: { value } }) => (others.some((e) => label(e) === value) ? choose(value) : type(value))}
        onKeyDown={(e) => e.key === "Enter" && !e.isComposing && choose(e.currentTarget.value)} onBlur={(e) => typed !== null && choose(e.currentTarget.value)} />
      <datalist id="run-others">{others.map((e) => <option key={e.id} value={label(e)} />)}</datalist>
      {words && found && others.length === 0 && <span class="muted" role="status">{t("log.nomatch")}</span>}
    </label>
  );
}

/** Returns the values that {{NAME}} can refer to: the config's top-level scalars and the swept parameters. */
function valuesOf(config: string, run: Detail): ReadonlyMap<string, string> {
  const scalars = [...config.matchAll(/^([\w.-]+): +["']?([^\s"'#{[|>][^"'#\n]*?)["']? *(?:#.*)?$/gm)].map((m): [string, string] => [m[1]!, m[2]!]);
  return new Map([...scalars, ...Object.entries(run.params).map(([key, v]): [string, string] => [key, typeof v === "string" ? v : JSON.stringify(v)])]);
}

/** Resolved shows a line's value with its {{NAME}} templates filled in. The program receives the templates. */
function Resolved({ line, values }: { line: string; values: ReadonlyMap<string, string> }): JSX.Element | null {
  const written = /^[^#]*?: +(["']?)(.*\{\{.*?)\1(?: +#.*)?$/.exec(line)?.[2];
  const filled = written?.replace(/\{\{\s*([\w.-]+)\s*\}\}/g, (whole, key: string) => values.get(key) ?? whole);
  return filled === written ? null : <span class="resolved" title={rt("config.resolved")}>→ {filled}</span>;
}

/** A line of YAML with its key and its comment told apart. */
function Yaml({ line }: { line: string }) {
  const m = /^(\s*(?:- )*)([^\s#'"{[][^:#]*)(:)(?=\s|$)(.*)$/.exec(line);
  if (!m) return <>{/^\s*#/.test(line) ? <span class="muted">{line}</span> : line || "\u200b"}</>;
  const comment = / #.*$/.exec(m[4]!)?.[0] ?? "";
  return <>{m[1]}<span class="key">{m[2]}</span>{m[3]}{m[4]!.slice(0, m[4]!.length - comment.length)}{comment && <span class="muted">{comment}</span>}</>;
}
