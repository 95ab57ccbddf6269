import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Audit, AuditEntry } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { hasCause } from "../../lib/causes";
import { get } from "../../lib/http";
import { useRead } from "../../live/read";
import { Said } from "../../parts/said";
import { Time } from "../../parts/time";
import { wrong } from "../../parts/toast";
import { Loading } from "./parts";

interface Message { code?: string; args?: Record<string, unknown> }

/** The experiments that an audit log entry mentions. For a range, only its first and last. */
function experimentsIn(e: AuditEntry): number[] {
  const args = (Object((Object(e.codes?.sentence) as Message).args?.experiments) as Message).args ?? {};
  return [args.experiment, args.experiments, args.first, args.last].flat().filter((id) => typeof id === "number");
}

/** A machine's late or duplicate report is routine and does not reflect user activity. */
const routine = (e: AuditEntry) => e.refused && Object.values(e.codes ?? {}).some((m) => hasCause(m, "late_report"));

function Entry({ of: e }: { of: AuditEntry }) {
  return (
    <li class={e.refused ? "muted" : ""}>
      <span class="muted"><Time at={e.at} /></span>
      <b class="clip">{e.by}</b>
      <span>
        <Said of={e} field="sentence" />
        {!!e.experiment && <> · <a href={`/runs/${e.experiment}`}>{sp("people.through", { id: e.experiment })}</a></>}
        {!!e.assistant && <> · {sp("people.assistant", { name: e.assistant })}</>}
        {e.refused && <> <span class="tag">{sp("people.refused")}</span></>}
        {experimentsIn(e).map((id) => <a key={id} class="named" href={`/runs/${id}`} aria-label={sp("people.open", { id })}>#{id}</a>)}
      </span>
    </li>
  );
}

/** AuditLog lists who did what, newest first. */
export function AuditLog(): JSX.Element {
  const { answer, error } = useRead<Audit>("/api/audit?limit=50", 0);
  const [older, setOlder] = useState<readonly Audit[]>([]);
  const pages = answer ? [answer, ...older] : [];
  const next = pages.at(-1)?.next;
  const more = (): void => void get<Audit>(`/api/audit?limit=200&cursor=${next}`).then((page) => setOlder([...older, page]), () => wrong(t("act.silent")));
  return (
    <section class="box">
      <h2>{t("settings.audit")}</h2>
      {answer ? <ol class="audit">{pages.flatMap((page) => page.entries ?? []).filter((e) => !routine(e)).map((e, i) => <Entry key={i} of={e} />)}</ol> : <Loading error={error} />}
      {next && <button type="button" onClick={more}>{sp("people.older")}</button>}
    </section>
  );
}
