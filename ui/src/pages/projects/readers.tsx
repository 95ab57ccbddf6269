import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { change } from "../../actions/change";
import type { Project, Readers as Answer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { me } from "../../live/live";
import { Dialog } from "../../parts/dialog";

/** The switch with which a user shares their code. The readers of a private project read all of it anyway. */
export function ShareCode({ of, done }: { of: Project; done: () => void }): JSX.Element | null {
  const who = me.value;
  const hasCode = !!who && (!!of.shares_code || (of.users ?? []).includes(who.user));
  if (!hasCode || who.role === "viewer" || of.private) return null;
  const share = async (box: HTMLInputElement): Promise<void> => {
    if (await change<Project>("PATCH", `/api/projects/${encodeURIComponent(of.name)}`, { share_code: box.checked })) done();
    else box.checked = !!of.shares_code;
  };
  return (
    <label title={t("readers.code.how")}>
      <input key={`${of.name} ${of.shares_code}`} type="checkbox" name="share-code" defaultChecked={!!of.shares_code} onChange={(e) => void share(e.currentTarget)} /> {t("readers.code")}
    </label>
  );
}

/** The dialog that lists a project's readers. Its owner and administrators can change them. */
export function Readers({ of, done, close }: { of: Project; done: (now: Project) => void; close: () => void }) {
  // Send only the changes to the list as it was opened, so that another user's concurrent change is
  // preserved.
  const [was] = useState(of.readers ?? []);
  const [names, setNames] = useState(was.join(", "));
  const [closed, setClosed] = useState(of.private);
  const who = me.value;
  const may = who?.role === "admin" || (who?.role === "member" && (of.private ? of.owner === who.user : (of.users ?? []).every((u) => u === who.user)));
  const submit = async () => {
    const now = names.split(",").map((x) => x.trim()).filter(Boolean);
    const answer = await change<Answer>("PATCH", "/api/readers", {
      project: of.name, private: closed, ...(closed && { add: now.filter((x) => !was.includes(x)), remove: was.filter((x) => !now.includes(x)) }),
    });
    if (!answer) return;
    done({ ...of, private: answer.private, readers: answer.readers, owner: answer.owner });
    close();
  };
  return (
    <Dialog title={t("readers.of", { name: of.name })} close={close}>
      <form class="fields" onSubmit={(e) => (e.preventDefault(), void submit())}>
        <label>{t("readers.who")}
          <select disabled={!may} value={closed ? "private" : "public"} onChange={(e) => setClosed(e.currentTarget.value === "private")}>
            <option value="public">{t("readers.everybody")}</option>
            <option value="private">{t("readers.named")}</option>
          </select>
        </label>
        {closed && <label>{t("readers.names")}<input name="readers" readOnly={!may} value={names} onInput={(e) => setNames(e.currentTarget.value)} /></label>}
        {closed && <p class="muted">{t("readers.how")}</p>}
        {!closed && of.private && <p class="warn" role="status">{t("readers.opens")}</p>}
        {may ? <div class="ends"><button class="main">{t("save")}</button></div> : <p class="muted">{of.owner ? t("readers.ask", { owner: of.owner }) : t("readers.ask.admin")}</p>}
      </form>
    </Dialog>
  );
}
