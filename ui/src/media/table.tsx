import { useRef, useState } from "preact/hooks";
import type { Table } from "../api.gen";
import { mt } from "../i18n/media";
import { number } from "../lib/format";
import { useRead } from "../live/read";
import { Refusal, Said } from "../parts/said";
import { Skeleton } from "../parts/skeleton";
import { ConfusionMatrix } from "./confusion";
import { fileAddress, type Shown, type Source } from "./data";
import { PRCurves } from "./pr";

/** Rows per page in the viewer, and rows in a tile. */
const rowsOf = { page: 100, tile: 6 };

/**
 * The charts and rows of a CSV or TSV file. If brief is set, rows are shown only when there is no
 * chart.
 */
export function TableView({ from, file, brief }: { from: Source; file: Shown; brief: boolean }) {
  const [place, turn] = useState({ path: "", offset: 0 });
  const offset = place.path === file.path ? place.offset : 0;
  const read = useRead<Table>(fileAddress(from, "table", file, { offset, limit: brief ? rowsOf.tile : rowsOf.page }), 0, [file.modified_at]);
  const last = useRef(read.answer);
  const table = (last.current = read.answer ?? last.current);
  if (read.error) return <p class="bad" role="alert"><Refusal error={read.error} silent={mt("media.away")} /></p>;
  if (!table) return <Skeleton rows={6} />;
  const rows = table.rows ?? [];
  const charted = !!table.confusion || !!table.curves?.length;
  const go = (to: number) => to >= 0 && to < table.total && turn({ path: file.path, offset: to });
  return (
    <div class="sheet">
      {table.notes?.map((n) => <p key={n.text} class="warn small"><Said of={n} field="text" /></p>)}
      {charted && (
        <div class="drawn">
          {table.confusion && <ConfusionMatrix of={table.confusion} name={file.path} />}
          {!!table.curves?.length && <PRCurves curves={table.curves} mean={table.mean_ap} />}
        </div>
      )}
      {!(brief && charted) && (
        <>
          <div class="cells" tabIndex={0} role="group" aria-label={file.path}>
            <table>
              {!!table.columns?.length && <thead><tr>{table.columns.map((name) => (name ? <th scope="col">{name}</th> : <td />))}</tr></thead>}
              <tbody>{rows.map((row) => <tr>{row?.map((cell) => <td class={/^[-+]?[\d.,]+(e[-+]?\d+)?%?$/i.test(cell) ? "right" : ""}>{cell}</td>)}</tr>)}</tbody>
            </table>
          </div>
          <p class="row muted small">
            {mt("media.rows", { from: number(Math.min(offset + 1, table.total)), to: number(offset + rows.length), count: number(table.total) })}
            {!brief && table.total > rowsOf.page && (
              <>
                <button type="button" aria-disabled={offset === 0} onClick={() => go(offset - rowsOf.page)}>{mt("media.previous.page")}</button>
                <button type="button" aria-disabled={offset + rowsOf.page >= table.total} onClick={() => go(offset + rowsOf.page)}>{mt("media.next.page")}</button>
              </>
            )}
          </p>
        </>
      )}
    </div>
  );
}
