import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Accounts, Invitation, User } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { change } from "../../actions/change";
import { Copy } from "../../parts/copy";
import { Dialog } from "../../parts/dialog";
import { RoleField, withFields } from "./parts";

/** Invite creates an invitation link for a new user, or a new link for an existing one. */
export function Invite({ user, close, changed }: { user: User | undefined; close: () => void; changed: () => void }): JSX.Element {
  const [made, show] = useState<Invitation | undefined>();
  const create = async (fields: Record<string, string>): Promise<void> => {
    show(await change<Invitation>("POST", "/api/users", { user: user?.name ?? fields["user"], role: fields["role"], again: !!user }));
    changed();
  };
  if (made?.closed) {
    const { closed, ...link } = made;
    const proceed = (): void => show(link);
    const allow = async (): Promise<void> => {
      if (await change<Accounts>("PATCH", "/api/cluster/accounts", { allow_shared: true })) proceed();
    };
    return (
      <Dialog key="shared" title={sp("invite.shared.title")} close={proceed}>
        <p class="warn">{said(closed, "message")}</p>
        <p>{sp("invite.shared.what")}</p>
        <div class="ends">
          <button type="button" onClick={() => void allow()}>{sp("invite.shared.allow")}</button>
          <button type="button" class="main" onClick={proceed} autoFocus>{sp("invite.shared.keep")}</button>
        </div>
      </Dialog>
    );
  }
  if (made) {
    return (
      <Dialog key="link" title={sp("invite.for", { user: made.user })} close={close}>
        <p>{sp("invite.send", { user: made.user })}</p>
        <p class="command secret"><code>{made.url}</code><Copy text={made.url} /></p>
        <p class="muted small">{sp("invite.once", { time: when(made.expires) })}</p>
        <div class="ends"><button type="button" class="main" onClick={close}>{sp("tokens.done")}</button></div>
      </Dialog>
    );
  }
  return (
    <Dialog key="form" title={user ? sp("invite.again.title", { user: user.name }) : sp("invite.title")} close={close}>
      <form class="fields" onSubmit={withFields(create)}>
        {user ? <p>{sp("invite.again.what", { user: user.name })}</p> : (
          <>
            <label>{sp("invite.name")}<input name="user" required maxLength={64} autoComplete="off" autoCapitalize="off" spellcheck={false} aria-describedby="invite-name" autoFocus /></label>
            <p class="muted small" id="invite-name">{sp("invite.name.what")}</p>
          </>
        )}
        <label>{t("role")}<RoleField value={user?.assigned_role || "member"} disabled={!!user?.role} /></label>
        <div class="ends"><button class="main">{sp("invite.create")}</button></div>
      </form>
    </Dialog>
  );
}
