import { signal } from "@preact/signals";
import type { JSX } from "preact";
import type { Scan } from "../../api.gen";
import { change } from "../../actions/change";
import { dt } from "../../i18n/datasets";
import { said, t } from "../../i18n/i18n";
import { bytes, number, percent } from "../../lib/format";
import { longPoll, Refused } from "../../lib/http";
import { Act } from "../../parts/act";
import { Said } from "../../parts/said";
import { Bar } from "../../parts/spark";
import { toast, wrong } from "../../parts/toast";
import { changes } from "./changes";

/** The scans of this tab that are running, or that ended with an error or a warning. */
const scans = signal<ReadonlyMap<string, { name: string; scan: Scan }>>(new Map());

/** The delay in milliseconds before polling a node again that did not respond. */
const retryDelay = 2000;

function dismiss(id: string): void {
  scans.value = new Map([...scans.value].filter(([key]) => key !== id));
}

function title(name: string, scan: Scan): string {
  if (scan.state === "done") return dt(scan.unchanged ? "scan.unchanged" : "scan.done", { name, n: scan.version });
  return dt(scan.state === "running" ? "scan.running" : "scan.failed", { source: `${scan.node}:${scan.path}` });
}

/** Shows the scan of a dataset until it ends, and announces the result on whichever page is open. */
export async function follow(name: string, scan: Scan): Promise<void> {
  for (;;) {
    scans.value = new Map(scans.value).set(scan.id, { name, scan });
    if (scan.state !== "running") break;
    try {
      scan = await longPoll<Scan>(`/api/scans/${encodeURIComponent(scan.id)}`);
    } catch (e) {
      if (e instanceof Refused) scan = { ...scan, state: "failed", error: said(e.problem, e.problem.detail ? "detail" : "title"), codes: {} };
      else await new Promise((resolve) => setTimeout(resolve, retryDelay));
    }
  }
  if (scan.state === "failed") wrong(title(name, scan));
  else if (scan.state === "done") toast(title(name, scan));
  const needsAttention = scan.state === "failed" || !!scan.warnings?.length;
  if (!needsAttention || scan.state === "cancelled") dismiss(scan.id);
  changes.value++;
}

/** The progress, errors and warnings of scans. */
export function Scans(): JSX.Element {
  return (
    <>
      {[...scans.value.values()].map(({ name, scan }) => (
        <section key={scan.id} class="box" data-scan={scan.state}>
          <header>
            <h2>{title(name, scan)}</h2><span class="space" />
            {scan.state === "running"
              ? <Act run={() => change("DELETE", `/api/scans/${encodeURIComponent(scan.id)}`)}>{dt("scan.cancel")}</Act>
              : <button type="button" onClick={() => dismiss(scan.id)}>{t("close")}</button>}
          </header>
          {scan.state === "running" && (
            <p class="row">
              {scan.total_bytes > 0 && <><Bar share={scan.bytes / scan.total_bytes} high={2} />{percent(scan.bytes / scan.total_bytes)}</>}
              <span class="muted">{dt("contents", { n: number(scan.files), size: bytes(scan.bytes) })}</span>
            </p>
          )}
          {scan.error && <p class="bad"><Said of={scan} field="error" how /></p>}
          {scan.warnings?.map((_, i) => <p key={i} class="warn"><Said of={scan} field={`warnings.${i}`} /></p>)}
        </section>
      ))}
    </>
  );
}
