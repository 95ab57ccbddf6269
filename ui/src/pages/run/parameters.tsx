import type { Detail } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { Copy } from "../../parts/copy";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";

/** The rows for a run's swept values and command, and what its program received. */
export function Parameters({ run }: { run: Detail }) {
  const swept = Object.entries(run.params);
  const received = Object.entries(run.received ?? {});
  const mismatches = run.mismatches ?? [];
  return (
    <>
      {swept.length > 0 && <><dt>{t("run.params")}</dt><dd class="values"><Values list={swept} /></dd></>}
      {run.command_line && <><dt>{t("run.command")}</dt><dd class="values"><code>{run.command_line}</code><Copy text={run.command_line} /></dd></>}
      {received.length + mismatches.length > 0 && (
        <>
          <dt>{t("run.received")}</dt>
          <dd class="values received">
            {mismatches.map((m) => <p key={m.key} class="warn"><Icon name="warning" size={14} /> <Said of={m} field="sentence" /></p>)}
            {received.length > 0 && (
              <details>
                <summary>{t("run.received.all", { count: received.length })}</summary>
                <Values list={received} />
              </details>
            )}
          </dd>
        </>
      )}
    </>
  );
}

function Values({ list }: { list: [string, unknown][] }) {
  return <>{list.map(([key, v]) => <code key={key}><span class="muted">{key}</span> {typeof v === "string" ? v : JSON.stringify(v)}</code>)}</>;
}
