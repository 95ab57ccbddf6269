import type { JSX } from "preact";
import type { MessageAnswer, RolePatch, User } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { change } from "../../actions/change";
import { Dialog } from "../../parts/dialog";
import { Select } from "../../parts/select";
import { toast } from "../../parts/toast";
import { withFields } from "./parts";

/** The props of a dialog that changes one user. */
export interface UserDialogProps { user: User; close: () => void; changed: () => void }

export const userPath = (u: User): string => `/api/users/${encodeURIComponent(u.name)}`;

/** Returns the account at the identity provider that a user is linked to, or "". */
export const identityOf = (u: User): string => u.subject || u.signs_in_as || "";

/** Changes a user, shows the result, and reports whether it succeeded. */
export async function patchUser(u: User, patch: RolePatch): Promise<boolean> {
  const done = await change<MessageAnswer>("PATCH", userPath(u), patch);
  if (done) toast(said(done, "message"));
  return !!done;
}

/** Bind links a user to an account at the identity provider. */
export function Bind({ user, close, changed }: UserDialogProps): JSX.Element {
  const save = async (fields: Record<string, string>): Promise<void> => {
    const value = fields["value"]!.trim();
    if (!(await patchUser(user, fields["by"] === "subject" ? { subject: value } : { signs_in_as: value }))) return;
    close();
    changed();
  };
  return (
    <Dialog title={sp("people.bind.title", { user: user.name })} close={close}>
      <form class="fields" onSubmit={withFields(save)}>
        <label>{sp("people.bind.by")}<Select name="by" value="address" options={[["address", sp("people.bind.address")], ["subject", sp("people.bind.subject")]]} /></label>
        <label>{sp("people.bind.value")}<input name="value" required maxLength={255} autoComplete="off" spellcheck={false} autoFocus /></label>
        <div class="ends"><button class="main">{sp("people.bind")}</button></div>
      </form>
    </Dialog>
  );
}

/** UnixAccount sets the account that a user's experiments run as. */
export function UnixAccount({ user, close, changed }: UserDialogProps): JSX.Element {
  const save = async (fields: Record<string, string>): Promise<void> => {
    const account = fields["account"]!.trim();
    if (account !== user.account && !(await patchUser(user, { account }))) return;
    close();
    changed();
  };
  return (
    <Dialog title={sp("people.account.title", { user: user.name })} close={close}>
      <form class="fields" onSubmit={withFields(save)}>
        <label>{sp("people.account")}<input name="account" defaultValue={user.account} placeholder={user.only_user_id ? sp("people.account.uid") : user.name} maxLength={256} autoComplete="off" spellcheck={false} autoFocus /></label>
        <p class="muted small">{sp("people.account.what")}</p>
        <div class="ends"><button class="main">{t("save")}</button></div>
      </form>
    </Dialog>
  );
}
