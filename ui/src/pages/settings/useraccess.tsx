import type { JSX, TargetedSubmitEvent } from "preact";
import { useState } from "preact/hooks";
import type { MessageAnswer, RolePatch, User } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { change } from "../../actions/change";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { Dialog, ask } from "../../parts/dialog";
import { Said } from "../../parts/said";
import { toast } from "../../parts/toast";

interface Props { of: User; changed: () => void }

const pathOf = (u: User): string => `/api/users/${encodeURIComponent(u.name)}`;

/**
 * A user's account at the identity provider, with the controls that bind, unbind and unblock it.
 */
export function Identity({ of: u, changed }: Props): JSX.Element {
  const [binding, bind] = useState(false);
  const patch = async (body: RolePatch): Promise<void> => {
    const done = await change<MessageAnswer>("PATCH", pathOf(u), body);
    if (!done) return;
    toast(said(done, "message"));
    bind(false);
    changed();
  };
  const submit = (e: TargetedSubmitEvent<HTMLFormElement>): void => {
    e.preventDefault();
    const data = new FormData(e.currentTarget);
    const value = String(data.get("value")).trim();
    void patch(data.get("by") === "subject" ? { subject: value } : { signs_in_as: value });
  };
  return (
    <>
      {u.subject ? <><code>{u.subject}</code> <span class="muted small">{u.issuer}</span></> : u.signs_in_as}
      {u.subject || u.signs_in_as
        ? <Act class="bare" run={() => patch({ signs_in_as: "" })}>{t("people.unbind")}</Act>
        : <button type="button" class="bare" onClick={() => bind(true)}>{t("people.bind")}</button>}
      {u.blocked && <Act class="bare" run={() => patch({ blocked: false })}>{t("people.unblock")}</Act>}
      {binding && (
        <Dialog title={t("people.bind.title", { user: u.name })} close={() => bind(false)}>
          <form class="fields" onSubmit={submit}>
            <label>{t("people.bind.by")}<select name="by"><option value="address">{t("people.bind.address")}</option><option value="subject">{t("people.bind.subject")}</option></select></label>
            <label>{t("people.bind.value")}<input name="value" required maxLength={255} autoComplete="off" spellcheck={false} autoFocus /></label>
            <div class="ends"><button class="main">{t("people.bind")}</button></div>
          </form>
        </Dialog>
      )}
    </>
  );
}

/** The button that removes a user, after a confirmation. */
export function Remove({ of: u, removed, changed }: Props & { removed: (answer: MessageAnswer) => void }): JSX.Element {
  const remove = async (): Promise<void> => {
    if (!(await ask({ title: t("people.remove"), text: t("people.remove.what", { user: u.name }), yes: t("people.remove"), bad: true }))) return;
    const done = await change<MessageAnswer>("DELETE", pathOf(u));
    if (!done) return;
    removed(done);
    changed();
  };
  return <Act class="bare bad" run={remove}>{t("people.remove")}</Act>;
}

/** Shows what was stopped by removing a user, and their experiments that are still running. */
export function Removed({ answer, close }: { answer: MessageAnswer; close: () => void }): JSX.Element {
  const command = answer.removal?.cancel_command;
  return (
    <Dialog title={t("people.removed.title")} close={close}>
      <p><Said of={answer} field="message" /></p>
      {command && (
        <>
          <p>{(answer.removal?.running ?? []).map((id) => <span key={id}><a href={`/runs/${id}`} aria-label={t("people.open", { id })}>#{id}</a> </span>)}</p>
          <p class="command"><code>{command}</code><Copy text={command} /></p>
        </>
      )}
      <div class="ends"><button type="button" class="main" onClick={close}>{t("tokens.done")}</button></div>
    </Dialog>
  );
}
