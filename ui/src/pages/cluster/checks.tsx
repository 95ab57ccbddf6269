import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Check, Finding } from "../../api.gen";
import { change } from "../../actions/change";
import { check as en } from "../../i18n/en/check";
import { lazyLabels } from "../../i18n/i18n";
import { check as ko } from "../../i18n/ko/check";
import { Said } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";

const ct = lazyLabels(en, ko);

const colors = { failed: "bad", warning: "warn", skipped: "muted", passed: "good" };

function resultOf(f: Finding): keyof typeof colors {
  return !f.ok ? "failed" : f.warning ? "warning" : f.skipped ? "skipped" : "passed";
}

/** The part of cvlab doctor that the nodes perform. It needs no leader, so it is always offered. */
export function Checks(): JSX.Element {
  const [checked, setChecked] = useState<Check | undefined>(undefined);
  const [busy, setBusy] = useState(false);
  const run = async (): Promise<void> => {
    if (busy) return;
    setBusy(true);
    setChecked(await change<Check>("POST", "/api/cluster/check"));
    setBusy(false);
  };
  return (
    <section class="box checks">
      <h2>{ct("title")}</h2>
      <p class="muted">{ct("what")}</p>
      <p><button type="button" aria-disabled={busy} aria-busy={busy} onClick={() => void run()}>{ct(busy ? "running" : "run")}</button></p>
      <div aria-live="polite">
        {busy ? <Skeleton rows={3} /> : checked && (
          <table>
            <thead><tr><th>{ct("result")}</th><th>{ct("check")}</th><th>{ct("details")}</th></tr></thead>
            <tbody>
              {checked.findings?.map((f, i) => (
                <tr key={i}>
                  <td class={colors[resultOf(f)]}>{ct(resultOf(f))}</td>
                  <td>{f.check in en ? ct(f.check as keyof typeof en) : f.check}</td>
                  <td class="finding">
                    {f.machine && <b>{f.machine}: </b>}<Said of={f} field="detail" how />
                    {f.fix && <div class="muted"><Said of={f} field="fix" /></div>}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </div>
    </section>
  );
}
