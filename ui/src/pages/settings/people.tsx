import { useEffect, useState } from "preact/hooks";
import type { Audit, AuditEntry, MessageAnswer, User, UsersAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { number, when } from "../../lib/format";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { Said } from "../../parts/said";
import { Counts } from "../../parts/badge";
import { Identity, Remove, Removed } from "./useraccess";

/**
 * The Unix account under which a user's experiments run. An administrator may choose one that
 * differs from the user's name.
 */
function Account({ of: u }: { of: User }) {
  const unmapped = u.only_user_id ? t("people.onlyid") : u.name;
  if (me.value?.role !== "admin") return <>{u.account || unmapped}</>;
  const save = (e: { currentTarget: HTMLInputElement }) => void change("PATCH", `/api/users/${encodeURIComponent(u.name)}`, { account: e.currentTarget.value.trim() });
  return <input aria-label={`${t("people.account")}: ${u.name}`} defaultValue={u.account} placeholder={unmapped} maxLength={256} autoComplete="off" spellcheck={false} onChange={save} />;
}

interface Message { code?: string; args?: Record<string, unknown> }

/** The experiments that an audit log entry mentions. For a range, only its first and last. */
function experimentsIn(e: AuditEntry): number[] {
  const args = (Object((Object(e.codes?.sentence) as Message).args?.experiments) as Message).args ?? {};
  return [args.experiment, args.experiments, args.first, args.last].flat().filter((id) => typeof id === "number");
}

/** A machine's late or duplicate report is routine and does not reflect user activity. */
const routine = (e: AuditEntry) => e.refused && /results_of_ended_attempt|checkpoint_of_ended_attempt|attempt_ended|attempt_already/.test(JSON.stringify(e.codes ?? {}));

function Entry({ of: e }: { of: AuditEntry }) {
  return (
    <li class={e.refused ? "muted" : ""}>
      <time class="muted">{when(e.at)}</time>
      <b class="clip">{e.by}</b>
      <span>
        <Said of={e} field="sentence" />
        {!!e.experiment && <> · <a href={`/runs/${e.experiment}`}>{t("people.through", { id: e.experiment })}</a></>}
        {!!e.assistant && <> · {t("people.assistant", { name: e.assistant })}</>}
        {e.refused && <> <span class="tag">{t("people.refused")}</span></>}
        {experimentsIn(e).map((id) => <a key={id} class="named" href={`/runs/${id}`} aria-label={t("people.open", { id })}>#{id}</a>)}
      </span>
    </li>
  );
}

/** The list of users and the audit log. */
export function People() {
  const [users, set] = useState<readonly User[]>([]);
  const [log, read] = useState<Audit | null>(null);
  const [removal, show] = useState<MessageAnswer | null>(null);
  const admin = me.value?.role === "admin";
  const load = (): void => {
    get<UsersAnswer>("/api/users").then((a) => set(a.users ?? []), () => {});
    get<Audit>("/api/audit?limit=50").then(read, () => {});
  };
  useEffect(load, []);
  const more = () => void get<Audit>(`/api/audit?limit=200&cursor=${log!.next}`).then((a) => read({ entries: [...(log!.entries ?? []), ...(a.entries ?? [])], next: a.next }), () => {});
  return (
    <>
      <section class="box">
        <header><h2>{t("people")}</h2><span class="space" /><a href="/usage">{t("usage")}</a></header>
        <div class="scrolls" tabIndex={0} role="region" aria-label={t("people")}>
          <table>
            <thead><tr><th>{t("tokens.who")}</th><th>{t("role")}</th><th>{t("people.account")}</th><th>{t("projects.counts")}</th><th class="end">{t("all")}</th>{admin && <><th>{t("people.identity")}</th><th><span class="unseen">{t("people.remove")}</span></th></>}</tr></thead>
            <tbody>{users.map((u) => <tr key={u.name}><td><a href={`/queue?owner=${encodeURIComponent(u.name)}`}><b>{u.name}</b></a></td><td>{u.role ? t(`role.${u.role}` as "role.admin") : <span class="muted">{t(u.removed ? "people.removed" : "people.norole")}</span>}</td><td><Account of={u} /></td><td><Counts counts={u.counts} /></td><td class="end">{number(u.experiments)}</td>{admin && <><td><Identity of={u} changed={load} /></td><td class="end"><Remove of={u} removed={show} changed={load} /></td></>}</tr>)}</tbody>
          </table>
        </div>
      </section>
      {removal && <Removed answer={removal} close={() => show(null)} />}
      {log && (
        <section class="box">
          <h2>{t("people.log")}</h2>
          <ol class="audit">
            {(log.entries ?? []).filter((e) => !routine(e)).map((e) => <Entry key={e.index} of={e} />)}
          </ol>
          {log.next && <button type="button" onClick={more}>{t("charts.show")}</button>}
        </section>
      )}
    </>
  );
}
