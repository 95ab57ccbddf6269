import { useState } from "preact/hooks";
import type { MessageAnswer, Secret, SecretsAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Dialog, ask } from "../../parts/dialog";
import { Loading, Records } from "./parts";

/**
 * Keys and passwords that runs receive as environment variables. Values cannot be read back, even
 * by the user who set them.
 */
export function Secrets() {
  const { answer, error, again: read } = useRead<SecretsAnswer>("/api/secrets", 0);
  const list = answer?.secrets ?? [];
  const [setting, open] = useState(false);
  const remove = async (s: Secret) => {
    if (!(await ask({ title: sp("secrets.remove"), text: sp("secrets.gone", { name: s.name }), yes: sp("secrets.remove"), bad: true }))) return;
    if (await change("DELETE", `/api/secrets/${encodeURIComponent(s.name)}${s.project && `?project=${encodeURIComponent(s.project)}`}`)) read();
  };
  const mayWrite = me.value !== null && me.value?.role !== "viewer";
  return (
    <section class="box">
      <header><h2>{t("secrets")}</h2><span class="space" />{mayWrite && <button type="button" class="main" onClick={() => open(true)}>{sp("secrets.set")}</button>}</header>
      <p class="muted small">{sp("secrets.what")}</p>
      {!answer ? <Loading error={error} /> : list.length === 0 && <p class="muted">{sp("secrets.none")}</p>}
      {list.length > 0 && (
        <Records label={t("secrets")}>
          <thead><tr><th>{sp("secrets.name")}</th><th>{t("secrets.for")}</th><th>{sp("secrets.at")}</th><th><span class="unseen">{sp("secrets.remove")}</span></th></tr></thead>
          <tbody>
            {list.map((s) => (
              <tr key={`${s.project}/${s.name}`}>
                <td><code>{s.name}</code>{s.machines === 0 && <p class="bad small">{sp("secrets.lost")}</p>}</td>
                <td data-label={t("secrets.for")}>{s.project ? sp("secrets.project", { project: s.project }) : sp("secrets.own")}</td>
                <td class="muted" data-label={sp("secrets.at")}>{when(s.set_at)}{s.by !== s.user && ` · ${s.by}`}</td>
                <td class="actions">{mayWrite && <Act class="bare bad" run={() => remove(s)}>{sp("secrets.remove")}</Act>}</td>
              </tr>
            ))}
          </tbody>
        </Records>
      )}
      {setting && (
        <Dialog title={sp("secrets.set")} close={() => open(false)}>
          <form class="fields" onSubmit={(e) => {
            e.preventDefault();
            const data = Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>;
            void change<MessageAnswer>("POST", "/api/secrets", { name: data["name"]!.trim(), value: data["value"], project: data["project"]!.trim() }).then((a) => {
              if (!a) return;
              open(false);
              read();
            });
          }}>
            <label>{sp("secrets.name")}<input name="name" required placeholder="WANDB_API_KEY" pattern="[A-Za-z_][A-Za-z0-9_]*" autoComplete="off" autoFocus /></label>
            <label>{sp("secrets.value")}<input name="value" type="password" required autoComplete="new-password" /></label>
            <label>{sp("secrets.only")}<input name="project" maxLength={200} autoComplete="off" /></label>
            <div class="ends"><button class="main">{sp("secrets.set")}</button></div>
          </form>
        </Dialog>
      )}
    </section>
  );
}
