import { useEffect, useState } from "preact/hooks";
import type { MessageAnswer, Secret, SecretsAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { when } from "../../lib/format";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { Act } from "../../parts/act";
import { Dialog, ask } from "../../parts/dialog";

/**
 * Keys and passwords that runs receive as environment variables. Values cannot be read back, even
 * by the user who set them.
 */
export function Secrets() {
  const [list, set] = useState<readonly Secret[]>([]);
  const [setting, open] = useState(false);
  const read = () => void get<SecretsAnswer>("/api/secrets").then((a) => set(a.secrets ?? []), () => {});
  useEffect(read, []);
  const remove = async (s: Secret) => {
    if (!(await ask({ title: t("secrets.remove"), text: t("secrets.gone", { name: s.name }), yes: t("secrets.remove"), bad: true }))) return;
    if (await change("DELETE", `/api/secrets/${encodeURIComponent(s.name)}${s.project && `?project=${encodeURIComponent(s.project)}`}`)) read();
  };
  const mayWrite = me.value !== null && me.value?.role !== "viewer";
  return (
    <section class="box">
      <header><h2>{t("secrets")}</h2><span class="space" />{mayWrite && <button type="button" class="main" onClick={() => open(true)}>{t("secrets.set")}</button>}</header>
      <p class="muted small">{t("secrets.what")}</p>
      {list.length > 0 && (
        <div class="scrolls" tabIndex={0} role="region" aria-label={t("secrets")}>
          <table>
            <thead><tr><th>{t("secrets.name")}</th><th>{t("secrets.for")}</th><th>{t("secrets.at")}</th><th><span class="unseen">{t("secrets.remove")}</span></th></tr></thead>
            <tbody>
              {list.map((s) => (
                <tr key={`${s.project}/${s.name}`}>
                  <td><code>{s.name}</code>{s.machines === 0 && <p class="bad small">{t("secrets.lost")}</p>}</td>
                  <td>{s.project ? t("secrets.project", { project: s.project }) : t("secrets.own")}</td>
                  <td class="muted">{when(s.set_at)}{s.by !== s.user && ` · ${s.by}`}</td>
                  <td class="end">{mayWrite && <Act class="bare bad" run={() => remove(s)}>{t("secrets.remove")}</Act>}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {setting && (
        <Dialog title={t("secrets.set")} close={() => open(false)}>
          <form class="fields" onSubmit={(e) => {
            e.preventDefault();
            const data = Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>;
            void change<MessageAnswer>("POST", "/api/secrets", { name: data["name"]!.trim(), value: data["value"], project: data["project"]!.trim() }).then((a) => {
              if (!a) return;
              open(false);
              read();
            });
          }}>
            <label>{t("secrets.name")}<input name="name" required placeholder="WANDB_API_KEY" pattern="[A-Za-z_][A-Za-z0-9_]*" autoComplete="off" autoFocus /></label>
            <label>{t("secrets.value")}<input name="value" type="password" required autoComplete="new-password" /></label>
            <label>{t("secrets.only")}<input name="project" maxLength={200} autoComplete="off" /></label>
            <div class="ends"><button class="main">{t("secrets.set")}</button></div>
          </form>
        </Dialog>
      )}
    </section>
  );
}
