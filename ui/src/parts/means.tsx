import type { MeanTable } from "../api.gen";
import { t } from "../i18n/i18n";
import { InterruptedMark } from "./interrupted";
import { Said } from "./said";

/** The maximum number of rows displayed. */
const most = 500;

/** Means and standard deviations over groups of experiments, with the caption and the notes. */
export function Means({ table }: { table: MeanTable }) {
  const rows = table.rows ?? [];
  return (
    <>
      <div class="report-wide" tabIndex={0}>
        <table>
          <thead>
            <tr>
              {table.by?.map((key) => <th key={key} scope="col">{key}</th>)}
              <th scope="col">n</th>
              {table.columns?.map((c, i) => <th key={i} scope="col" data-kind="metric">{c.title}</th>)}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, most).map((row, r) => (
              <tr key={r}>
                {row.labels?.map((label, i) => <th key={i} scope="row">{label}</th>)}
                <td><Said of={row} field="count" />{row.interrupted && <> <InterruptedMark n={row.interrupted.length} /></>}</td>
                {row.cells?.map((cell, i) => <td key={`cell ${i}`} data-kind="metric">{cell.best ? <strong>{cell.text}</strong> : cell.text}</td>)}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="muted small">{table.caption?.map((_, i) => <span key={i}><Said of={table} field={`caption.${i}`} /> </span>)}</p>
      {table.notes?.map((_, i) => <p key={i} class="warn small"><Said of={table} field={`notes.${i}`} /></p>)}
      {rows.length > most && <p class="muted small">{t("means.more", { shown: most, all: rows.length })}</p>}
    </>
  );
}

/** The options of a select for which values a table shows. The default has an empty value. */
export function ValueOptions() {
  return (
    <>
      <option value="">{t("means.at.best")}</option>
      <option value="last">{t("means.at.last")}</option>
      <option value="each">{t("means.at.each")}</option>
    </>
  );
}
