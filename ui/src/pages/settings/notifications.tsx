import { useState } from "preact/hooks";
import type { MessageAnswer, Notifications as Answer, Subscription } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { sp, type Label } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { change } from "../../actions/change";
import { allow, telling } from "../../live/tell";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Dialog, ask } from "../../parts/dialog";
import { Said } from "../../parts/said";
import { toast, wrong } from "../../parts/toast";
import { Loading, Records } from "./parts";

const events = ["ended", "failed", "idle", "stalled", "lost", "storage"] as const;
const word = (event: string) => sp(`notify.${event}` as Label);

/** The destinations of notifications about finished runs, idle GPUs and offline machines. */
export function Notifications() {
  const { answer, error, again: read } = useRead<Answer>("/api/notifications", 0);
  const [adding, open] = useState(false);
  const list = answer?.subscriptions ?? [];
  const mayWrite = me.value !== null && me.value.role !== "viewer";
  const mine = (s: Subscription) => mayWrite && (s.user === me.value?.user || me.value?.role === "admin");
  const remove = async (s: Subscription) => {
    if (!(await ask({ title: sp("notify.remove"), text: sp("notify.gone", { address: s.url }), yes: sp("notify.remove"), bad: true }))) return;
    if (await change("DELETE", `/api/notifications/${s.id}`)) read();
  };
  const test = async (s: Subscription) => {
    if (await change<MessageAnswer>("POST", "/api/notifications/test", { id: s.id })) toast(sp("notify.sent"));
    read();
  };
  return (
    <>
      <section class="box">
        <header><h2>{t("notify")}</h2><span class="space" />{mayWrite && <button type="button" class="main" onClick={() => open(true)}>{sp("notify.add")}</button>}</header>
        <p class="muted small">{sp("notify.what")}</p>
        {!answer ? <Loading error={error} /> : list.length === 0 && <p class="muted">{sp("notify.none")}</p>}
        {list.length > 0 && (
          <Records label={t("notify")}>
            <thead><tr><th>{sp("notify.address")}</th><th>{sp("notify.runs")}</th><th>{sp("notify.of")}</th><th><span class="unseen">{sp("notify.remove")}</span></th></tr></thead>
            <tbody>
              {list.map((s) => (
                <tr key={s.id}>
                  <td><code>{s.url}</code><Undelivered of={s} /></td>
                  <td data-label={sp("notify.runs")}>{s.project ? sp("secrets.project", { project: s.project }) : s.user === me.value?.user ? sp("secrets.own") : s.user}</td>
                  <td class="wraps" data-label={sp("notify.of")}>{s.on?.length ? s.on.map(word).join(", ") : sp("notify.all")}</td>
                  <td class="actions">{mine(s) && <><Act class="bare" run={() => test(s)}>{sp("notify.test")}</Act><Act class="bare bad" run={() => remove(s)}>{sp("notify.remove")}</Act></>}</td>
                </tr>
              ))}
            </tbody>
          </Records>
        )}
      </section>
      <section class="box">
        <h2>{sp("settings.browser")}</h2>
        <label class="choice"><span>{sp("notify.browser")}<p class="muted small">{isSecureContext ? sp("notify.browser.what") : t("notify.browser.insecure")}</p></span>
          <input type="checkbox" disabled={!isSecureContext} checked={telling.value} onChange={(e) => {
            const box = e.currentTarget;
            if (!box.checked) telling.value = false;
            else void allow().then((may) => {
              telling.value = box.checked = may;
              if (!may) wrong(t("notify.browser.refused"));
            });
          }} />
        </label>
      </section>
      {adding && <Add close={() => open(false)} read={read} />}
    </>
  );
}

/** Why nothing can be delivered to an address, or else why the last notification was not. */
function Undelivered({ of: s }: { of: Subscription }) {
  const warning = s.warnings?.[0];
  if (warning) return <p class="warn small wraps"><Said of={warning} field="message" /> · <Said of={warning} field="hint" /></p>;
  return s.problem ? <p class="bad small">{s.problem_at && when(s.problem_at)} {s.problem}</p> : null;
}

function Add({ close, read }: { close: () => void; read: () => void }) {
  return (
    <Dialog title={sp("notify.add")} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        const data = new FormData(e.currentTarget);
        const on = data.getAll("on");
        void change<Subscription>("POST", "/api/notifications", {
          url: String(data.get("url")).trim(), project: String(data.get("project")).trim(), on: on.length === events.length ? [] : on, language: document.documentElement.lang,
        }).then((s) => {
          if (!s) return;
          close();
          read();
        });
      }}>
        <label>{sp("notify.address")}<input name="url" required placeholder="ana@uni.example" autoComplete="off" autoFocus /></label>
        <label>{sp("notify.only")}<input name="project" maxLength={200} autoComplete="off" /></label>
        <fieldset>
          <legend>{sp("notify.of")}</legend>
          {events.map((x) => <label key={x} class="choice"><span>{word(x)}</span><input type="checkbox" name="on" value={x} defaultChecked /></label>)}
        </fieldset>
        <div class="ends"><button class="main">{sp("notify.add")}</button></div>
      </form>
    </Dialog>
  );
}
