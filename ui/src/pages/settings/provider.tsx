import type { JSX } from "preact";
import type { IdentityProvider, MessageAnswer, Notifications } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { change } from "../../actions/change";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Command } from "../../parts/copy";
import { ask } from "../../parts/dialog";
import { Select } from "../../parts/select";
import { toast } from "../../parts/toast";
import { Loading, withFields } from "./parts";

const path = "/api/cluster/identity-provider";

/** Parses one rule per line, such as "@uni.example = member". */
function rules(text: string) {
  return text.split("\n").map((line) => line.trim()).filter(Boolean).map((line) => {
    const at = line.lastIndexOf("=");
    return { who: line.slice(0, at < 0 ? undefined : at).trim(), role: at < 0 ? "member" : line.slice(at + 1).trim() };
  });
}

/**
 * The settings of the identity provider, through which users sign in with their university account.
 */
export function Provider(): JSX.Element {
  const { answer: now, error, again } = useRead<IdentityProvider>(path, 0);
  const webURL = useRead<Notifications>("/api/notifications", 0).answer?.delivery.address;
  if (!now) return <section class="box"><Loading error={error} /></section>;
  // The address is registered with the provider, so it must not follow a change of the web UI URL.
  const addresses = [...new Set([now.address, webURL, location.origin])].flatMap((url) => (url ? [[url, url] as const] : []));
  const done = (a: MessageAnswer | undefined): void => {
    if (!a) return;
    toast(said(a, "message"), { lasts: 8 });
    again();
  };
  const remove = async (): Promise<void> => {
    if (await ask({ title: sp("provider.remove"), text: sp("provider.gone"), yes: sp("provider.remove"), bad: true })) done(await change<MessageAnswer>("DELETE", path));
  };
  const save = async ({ admit, trust_email, ...texts }: Record<string, string>): Promise<void> =>
    done(await change<MessageAnswer>("POST", path, { ...texts, trust_email: !!trust_email, admit: rules(admit!) }));
  return (
    <section class="box" data-kind="provider">
      <header><h2>{t("settings.signin")}</h2><span class="space" />{now.issuer && <Act class="bare bad" run={remove}>{sp("provider.remove")}</Act>}</header>
      <p class="muted small">{sp("provider.what")} <a href="/help/users#single-sign-on">{sp("provider.recipes")}</a></p>
      <p>{sp("provider.register")}</p>
      <ul class="links">{(now.redirects ?? []).map((address) => <li key={address}><Command text={address} /></li>)}</ul>
      <form key={JSON.stringify(now)} class="fields" onSubmit={withFields(save)}>
        <label>{sp("provider.issuer")}<input name="issuer" required defaultValue={now.issuer} placeholder="https://login.uni.example" autoComplete="off" /></label>
        <label>{sp("provider.client")}<input name="client_id" required defaultValue={now.client_id} autoComplete="off" /></label>
        <label>{sp("provider.secret")}<input name="client_secret" type="password" autoComplete="new-password" placeholder={now.issuer ? sp("provider.kept") : ""} /></label>
        <label>{sp("provider.admit")}<textarea name="admit" required rows={4} spellcheck={false} defaultValue={(now.admit ?? []).map((a) => `${a.who} = ${a.role}`).join("\n")} placeholder={"group:vision = member\n@uni.example = viewer"} /></label>
        <label>{sp("provider.title")}<input name="title" defaultValue={now.title} maxLength={100} autoComplete="off" /></label>
        <label>{sp("provider.address")}<Select name="address" value={now.address ?? ""} options={[["", sp("provider.address.any")], ...addresses]} /></label>
        <details open={!!(now.claim || now.trust_email || now.authorities)}>
          <summary>{sp("provider.more")}</summary>
          <div class="fields">
            <label class="choice">{sp("provider.trust")}<input type="checkbox" name="trust_email" defaultChecked={now.trust_email} /></label>
            <label>{sp("provider.claim")}<input name="claim" defaultValue={now.claim} placeholder="preferred_username" autoComplete="off" /></label>
            <label>{sp("provider.authorities")}<textarea name="authorities" rows={3} spellcheck={false} defaultValue={now.authorities ?? ""} /></label>
          </div>
        </details>
        <div class="ends"><button class="main">{t("save")}</button></div>
      </form>
    </section>
  );
}
