import { useEffect, useState } from "preact/hooks";
import type { MessageAnswer, Notifications as Answer, Subscription } from "../../api.gen";
import { t, type Text } from "../../i18n/i18n";
import { when } from "../../lib/format";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { allow, telling } from "../../live/tell";
import { me } from "../../live/live";
import { Act } from "../../parts/act";
import { Dialog, ask } from "../../parts/dialog";
import { toast, wrong } from "../../parts/toast";

const events = ["ended", "failed", "idle", "stalled", "lost"] as const;
const word = (event: string) => t(`notify.${event}` as Text);

/** The destinations of notifications about finished runs, idle GPUs and offline machines. */
export function Notifications() {
  const [answer, set] = useState<Answer>();
  const [adding, open] = useState(false);
  const read = () => void get<Answer>("/api/notifications").then(set, () => {});
  useEffect(read, []);
  const list = answer?.subscriptions ?? [];
  const mayWrite = me.value !== null && me.value.role !== "viewer";
  const mine = (s: Subscription) => mayWrite && (s.user === me.value?.user || me.value?.role === "admin");
  const remove = async (s: Subscription) => {
    if (!(await ask({ title: t("notify.remove"), text: t("notify.gone", { address: s.url }), yes: t("notify.remove"), bad: true }))) return;
    if (await change("DELETE", `/api/notifications/${s.id}`)) read();
  };
  const test = async (s: Subscription) => {
    if (await change<MessageAnswer>("POST", "/api/notifications/test", { id: s.id })) toast(t("notify.sent"));
    read();
  };
  return (
    <>
      <section class="box">
        <header><h2>{t("notify")}</h2><span class="space" />{mayWrite && <button type="button" class="main" onClick={() => open(true)}>{t("notify.add")}</button>}</header>
        <p class="muted small">{t("notify.what")}</p>
        {list.length > 0 && (
          <div class="scrolls" tabIndex={0} role="region" aria-label={t("notify")}>
            <table>
              <thead><tr><th>{t("notify.address")}</th><th>{t("notify.runs")}</th><th>{t("notify.of")}</th><th><span class="unseen">{t("notify.remove")}</span></th></tr></thead>
              <tbody>
                {list.map((s) => (
                  <tr key={s.id}>
                    <td><code>{s.url}</code>{s.problem && <p class="bad small">{s.problem_at && when(s.problem_at)} {s.problem}</p>}</td>
                    <td>{s.project ? t("secrets.project", { project: s.project }) : s.user === me.value?.user ? t("secrets.own") : s.user}</td>
                    <td>{s.on?.length ? s.on.map(word).join(", ") : t("notify.all")}</td>
                    <td class="end">{mine(s) && <><Act class="bare" run={() => test(s)}>{t("notify.test")}</Act><Act class="bare bad" run={() => remove(s)}>{t("notify.remove")}</Act></>}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
      </section>
      <section class="box">
        <h2>{t("settings.browser")}</h2>
        <label class="choice"><span>{t("notify.browser")}<p class="muted small">{t(isSecureContext ? "notify.browser.what" : "notify.browser.insecure")}</p></span>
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
      {me.value?.role === "admin" && answer && <Delivery answer={answer} read={read} />}
      {adding && <Add close={() => open(false)} read={read} />}
    </>
  );
}

function Add({ close, read }: { close: () => void; read: () => void }) {
  return (
    <Dialog title={t("notify.add")} close={close}>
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
        <label>{t("notify.address")}<input name="url" required placeholder="ana@uni.example" autoComplete="off" autoFocus /></label>
        <label>{t("notify.only")}<input name="project" maxLength={200} autoComplete="off" /></label>
        <fieldset>
          <legend>{t("notify.of")}</legend>
          {events.map((x) => <label key={x} class="choice"><span>{word(x)}</span><input type="checkbox" name="on" value={x} defaultChecked /></label>)}
        </fieldset>
        <div class="ends"><button class="main">{t("notify.add")}</button></div>
      </form>
    </Dialog>
  );
}

/**
 * The delivery settings for all users. Unchanged fields are not sent, since the mail server's
 * password is never shown.
 */
function Delivery({ answer: { delivery }, read }: { answer: Answer; read: () => void }) {
  const fields = [
    { name: "mail_server", text: "notify.server", was: delivery.mail_server, like: "smtp://USER:PASSWORD@mail.uni.example:587" },
    { name: "mail_from", text: "notify.from", was: delivery.mail_from, like: "cvlab@uni.example" },
    { name: "address", text: "notify.pages", was: delivery.address, like: location.origin },
  ] as const;
  return (
    <section class="box">
      <h2>{t("notify.delivery")}</h2>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        const data = new FormData(e.currentTarget);
        const changed = fields.map((f) => [f.name, String(data.get(f.name)).trim()] as const).filter(([name, value]) => value !== delivery[name]);
        if (changed.length) void change("PATCH", "/api/notifications/delivery", Object.fromEntries(changed)).then((done) => done && (toast(t("notify.saved")), read()));
      }}>
        {fields.map((f) => <label key={f.name}>{t(f.text)}<input name={f.name} defaultValue={f.was} placeholder={f.like} autoComplete="off" /></label>)}
        <div class="ends"><button class="main">{t("notify.save")}</button></div>
      </form>
    </section>
  );
}
