import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { CodeChange, ComparedPart, Diff, RunComparison } from "../api.gen";
import { t } from "../i18n/i18n";
import { rt } from "../i18n/results";
import { useRead } from "../live/read";
import { Refusal, Said } from "./said";
import { Skeleton } from "./skeleton";

export type PartKind = "code" | "packages" | "data" | "image" | "parameters";
type Verdict = "same" | "different" | "unknown" | "none";

interface Props {
  ids: readonly number[];
  /** The comparison is fetched again when this changes, as when a run starts. */
  version: string;
  /** Whether the page already shows the parameters that differ. */
  hasParameters?: boolean;
}

/** Shows the node's comparison of runs, or what a single run used. */
export function Comparison({ ids, version, hasParameters }: Props): JSX.Element {
  const { answer, error } = useRead<RunComparison>(`/api/comparison?id=${ids.join(",")}`, 0, [version]);
  if (!answer) return error ? <p class="comparison bad" role="alert"><Refusal error={error} silent={t("charts.silent")} /></p> : <Skeleton rows={5} />;
  return (
    <div class="comparison">
      {ids.length > 1 && answer.interrupted && <p class="warn small" id="compared-interrupted"><Said of={answer} field="interrupted" /></p>}
      {answer.parts?.map((part) => <Part key={`${ids} ${part.kind}`} part={part} single={ids.length === 1} folded={!!hasParameters && part.kind === "parameters"} />)}
    </div>
  );
}

const text = (v: unknown): string => (typeof v === "string" ? v : JSON.stringify(v) ?? "–");

/** Lists the first few of some runs. */
const names = (ids: readonly number[]): string => ids.slice(0, 3).map((id) => `#${id}`).join(", ") + (ids.length > 3 ? ` +${ids.length - 3}` : "");

function Part({ part, single, folded }: { part: ComparedPart; single: boolean; folded: boolean }): JSX.Element {
  const verdict = part.verdict as Verdict;
  const [keys, variants, same] = [part.keys ?? [], part.variants ?? [], Object.entries(part.same)];
  const shared = <dl>{same.map(([key, v]) => <div key={key}><dt>{key}</dt><dd><code>{text(v)}</code></dd></div>)}</dl>;
  const state = single && verdict !== "none" ? (same.length > 0 ? "" : rt("part.unrecorded")) : rt(`part.${verdict}`);
  const title = <><b>{rt(`part.${part.kind as PartKind}`)}</b> <span class={verdict === "different" ? "warn" : "muted"}>{state}</span></>;
  if (verdict === "none") return <p data-part={part.kind}>{title}</p>;
  return (
    <details data-part={part.kind} open={!folded && (single ? same.length <= 12 : verdict !== "same")}>
      <summary>{title} {single && same.length > 12 && <span class="muted">{same.length}</span>}</summary>
      {keys.length > 0 && (
        <div class="variants" tabIndex={0}>
          <table>
            <thead><tr><td />{variants.map((v) => <th key={v.runs![0]} scope="col" title={v.runs!.join(", ")}>{names(v.runs!)}</th>)}</tr></thead>
            <tbody>{keys.map((key) => <tr key={key}><th scope="row">{key}</th>{variants.map((v) => <td key={v.runs![0]}><code>{text(v.values[key])}</code></td>)}</tr>)}</tbody>
          </table>
        </div>
      )}
      {part.kind === "code" && verdict === "different" && variants.slice(1).map((v, i) => <Changes key={v.runs![0]} a={variants[0]!.runs![0]!} b={v.runs![0]!} open={i === 0} />)}
      {part.notes?.map((_, i) => <p key={i} class="muted small"><Said of={part} field={`notes.${i}`} /></p>)}
      {same.length > 0 && (keys.length === 0 || part.kind === "code" ? shared : <details><summary class="muted">{rt("part.shared", { n: same.length })}</summary>{shared}</details>)}
    </details>
  );
}

/** The changed files between two runs. They are fetched only while they are shown. */
function Changes({ a, b, open }: { a: number; b: number; open: boolean }): JSX.Element {
  const [shown, show] = useState(open);
  return <details open={shown} onToggle={(e) => show(e.currentTarget.open)}><summary>{rt("part.changes", { a, b })}</summary>{shown && <Files a={a} b={b} />}</details>;
}

function Files({ a, b }: { a: number; b: number }): JSX.Element {
  const { answer, error } = useRead<Diff>(`/api/queue/${a}/diff/${b}`, 0);
  if (!answer) return error ? <Refusal error={error} silent={t("charts.silent")} /> : <Skeleton rows={2} />;
  const files = answer.code.files ?? [];
  return (
    <>
      {files.map((f) => <Patch key={f.path} file={f} open={files.length <= 3} />)}
      {answer.code.more > 0 && <p class="muted">{t("others", { n: answer.code.more })}</p>}
      {files.length === 0 && <p class="muted small">{rt("part.nofiles")}</p>}
      {answer.notes?.map((_, i) => <p key={i} class="muted small"><Said of={answer} field={`notes.${i}`} /></p>)}
    </>
  );
}

function Patch({ file, open }: { file: CodeChange; open: boolean }): JSX.Element {
  const styles: Record<string, string> = { "+": "added", "-": "removed", "@": "muted" };
  const title = <><code>{file.path}</code> <span class="muted">{rt(`part.file.${file.change as "added" | "removed" | "changed"}`)} {file.added + file.removed > 0 && `+${file.added} −${file.removed}`}</span></>;
  if (!file.patch) return <p>{title}</p>;
  const lines = file.patch.trimEnd().split("\n").slice(2); // without the file names
  return <details open={open}><summary>{title}</summary><pre lang="en">{lines.map((line, i) => <div key={i} class={styles[line[0] ?? ""]}>{line}</div>)}</pre></details>;
}
