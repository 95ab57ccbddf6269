import { useRef, useState } from "preact/hooks";
import type { MeanTable } from "../../api.gen";
import { save } from "../../charts/save";
import { t } from "../../i18n/i18n";
import { useRead } from "../../live/read";
import { Copy } from "../../parts/copy";
import { Dialog } from "../../parts/dialog";
import { Means, ValueOptions } from "../../parts/means";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";

const formats = {
  latex: { name: "LaTeX", extension: "tex" },
  markdown: { name: "Markdown", extension: "md" },
  csv: { name: "CSV", extension: "csv" },
};

interface Props {
  /** The name of a downloaded file, without its extension. */
  name: string;
  /** The query parameters that select the experiments. */
  selection: string;
}

/** A button that opens the table of means over seeds. */
export function PaperTable(props: Props) {
  const [open, setOpen] = useState(false);
  return (
    <>
      <button type="button" title={t("means.title")} onClick={() => setOpen(true)}>{t("means.open")}</button>
      {open && <Dialog title={t("means.title")} kind="wide" close={() => setOpen(false)}><Editor {...props} /></Dialog>}
    </>
  );
}

interface Options {
  /** by and metrics are null while the server chooses them. */
  by: readonly string[] | null;
  metrics: readonly string[] | null;
  at: string;
  digits: string;
  percent: boolean;
  format: keyof typeof formats;
}

function Editor({ name, selection }: Props) {
  const [o, setOptions] = useState<Options>({ by: null, metrics: null, at: "", digits: "", percent: false, format: "latex" });
  const set = (change: Partial<Options>) => setOptions({ ...o, ...change });
  const query = new URLSearchParams([
    ...(o.by?.length === 0 ? ["none"] : o.by ?? []).map((key) => ["by", key]),
    ...(o.metrics ?? []).map((metric) => ["metric", metric]),
    ["at", o.at], ["digits", o.digits], ["percent", `${o.percent}`], ["format", o.format],
  ]);
  const { answer, error } = useRead<MeanTable>(`/api/table?${selection}&${query}`, 0);
  const last = useRef(answer); // retained until the next response, to avoid flicker
  const table = (last.current = answer ?? last.current);
  const refusal = !!error && <p class="warn" role="alert"><Refusal error={error} silent={t("reports.silent")} /></p>;
  if (!table) return refusal || <Skeleton rows={5} />;
  const text = answer?.text ?? "";
  return (
    <div class="means-dialog">
      <Choices legend={t("means.by")} names={[...(table.by ?? []), ...(table.keys ?? []), "sweep"]} chosen={o.by ?? table.by ?? []} choose={(by) => set({ by })} />
      <Choices legend={t("means.metrics")} names={table.metrics ?? []} chosen={o.metrics ?? table.columns?.map((c) => c.metric) ?? []} choose={(metrics) => set({ metrics: metrics.length > 0 ? metrics : null })} />
      <div class="means-choices">
        <label>{t("means.at")}<select name="at" value={o.at} onChange={(e) => set({ at: e.currentTarget.value })}><ValueOptions /></select></label>
        <label>{t("means.digits")}<input name="digits" type="number" min={0} max={12} placeholder={t("means.auto")} value={o.digits} onInput={(e) => set({ digits: e.currentTarget.value })} /></label>
        <label><input name="percent" type="checkbox" checked={o.percent} onChange={(e) => set({ percent: e.currentTarget.checked })} />{t("means.percent")}</label>
      </div>
      {refusal || <div class="report-block" aria-busy={!answer}><Means table={table} /></div>}
      <div class="means-choices">
        <label>{t("means.format")}
          <select name="format" value={o.format} onChange={(e) => set({ format: e.currentTarget.value as Options["format"] })}>
            {Object.entries(formats).map(([id, format]) => <option key={id} value={id}>{format.name}</option>)}
          </select>
        </label>
        {text && <Copy text={text.replace(/^\ufeff/, "")} label={t("copy")} />}
        <button type="button" class="main" disabled={!text} onClick={() => save(`${name}.${formats[o.format].extension}`, new Blob([text]))}>{t("means.download")}</button>
      </div>
      {!error && <pre lang="en" tabIndex={0}>{table.text?.slice(0, 20_000)}</pre>}
    </div>
  );
}

/** Checkboxes for a list of names. The chosen ones stay in the order in which they were checked. */
function Choices({ legend, names, chosen, choose }: { legend: string; names: readonly string[]; chosen: readonly string[]; choose: (names: readonly string[]) => void }) {
  return (
    <fieldset>
      <legend>{legend}</legend>
      <div class="means-choices">
        {[...new Set(names)].sort().map((name) => (
          <label key={name}>
            <input type="checkbox" checked={chosen.includes(name)} onChange={() => choose(chosen.includes(name) ? chosen.filter((x) => x !== name) : [...chosen, name])} />{name}
          </label>
        ))}
      </div>
    </fieldset>
  );
}
