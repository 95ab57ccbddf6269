import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { MessageAnswer, UserRemoval, UsersAnswer } from "../../api.gen";
import { said } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { endDrafts } from "../../lib/drafts";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { Dialog } from "../../parts/dialog";
import { Said } from "../../parts/said";
import { toast } from "../../parts/toast";
import { Loading } from "./parts";
import { userPath, type UserDialogProps } from "./useraccess";

/** Returns a sentence for each effect of a removal. */
function effects(x: UserRemoval): string[] {
  const counts = {
    secrets: x.secrets, subscriptions: x.subscriptions, reservations: x.reservations?.length, shells: x.shells?.length, held: x.held?.length, running: x.running?.length,
  };
  return [
    x.tokens + x.sessions > 0 ? sp("removal.access", { tokens: x.tokens, sessions: x.sessions }) : "",
    x.blocked ? sp("removal.blocked") : "",
    ...Object.entries(counts).map(([what, n]) => (n ? sp(`removal.${what as keyof typeof counts}`, { n }) : "")),
    sp("removal.kept"),
    ...(["public_projects", "private_projects", "datasets", "environments"] as const).map((what) => (x.owned?.[what]?.length ? sp(`removal.${what}`, { names: x.owned[what].join(", ") }) : "")),
  ].filter(Boolean);
}

/** Removal shows what removing a user will do, removes them, and lists what is still running. */
export function Removal({ user, close, changed }: UserDialogProps): JSX.Element {
  const { answer: preview, error } = useRead<UserRemoval>(`${userPath(user)}/removal`, 0);
  const [result, show] = useState<MessageAnswer | null>(null);
  const { answer: lab } = useRead<UsersAnswer>("/api/users", 0);
  const [recipient, giveTo] = useState("");
  const owned = preview?.owned;
  const own = user.name === me.value?.user;
  const remove = async (): Promise<void> => {
    const done = await change<MessageAnswer>("DELETE", userPath(user) + (recipient && `?give_to=${encodeURIComponent(recipient)}`));
    if (!done) return;
    if (own) {
      endDrafts();
      return location.assign("/login");
    }
    changed();
    if (done.removal?.cancel_command) return show(done);
    toast(said(done, "message"), { lasts: 8 });
    close();
  };
  if (result?.removal) {
    const { running, cancel_command: command } = result.removal;
    return (
      <Dialog key="result" title={sp("people.removed.title")} close={close}>
        <p><Said of={result} field="message" /></p>
        <p>{(running ?? []).map((id) => <span key={id}><a href={`/runs/${id}`} aria-label={sp("people.open", { id })}>#{id}</a> </span>)}</p>
        <p class="command"><code>{command}</code><Copy text={command} /></p>
        <div class="ends"><button type="button" class="main" onClick={close}>{sp("tokens.done")}</button></div>
      </Dialog>
    );
  }
  return (
    <Dialog key="preview" title={user.removed ? sp("people.transfer") : sp("removal.title", { user: user.name })} close={close}>
      {preview ? <ul class="findings">{effects(preview).map((text) => <li key={text}>{text}</li>)}</ul> : <Loading error={error} />}
      {!!(owned?.private_projects?.length || owned?.datasets?.length || owned?.environments?.length) && (
        <div class="fields">
          <label>
            {sp("removal.give")}
            <select value={recipient} onChange={(e) => giveTo(e.currentTarget.value)}>
              <option value="">{sp("removal.nobody")}</option>
              {lab?.users?.filter((u) => !u.removed && u.name !== user.name).map((u) => <option key={u.name} value={u.name}>{u.name}</option>)}
            </select>
          </label>
        </div>
      )}
      {!!preview?.machines?.length && <p class="warn">{sp("removal.machines", { machines: preview.machines.join(", ") })}</p>}
      {preview && own && <p class="warn">{sp("removal.own")}</p>}
      <div class="ends">
        <button type="button" onClick={close}>{sp("cancel")}</button>
        {preview && (!user.removed || recipient) && <Act class="bad" run={remove}>{sp(user.removed ? "people.transfer" : "people.remove")}</Act>}
      </div>
    </Dialog>
  );
}
