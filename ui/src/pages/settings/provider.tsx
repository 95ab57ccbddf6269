import { useEffect, useState } from "preact/hooks";
import type { IdentityProvider, MessageAnswer } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { ask } from "../../parts/dialog";
import { toast } from "../../parts/toast";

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
export function Provider() {
  const [now, set] = useState<IdentityProvider | null>(null);
  const read = () => void get<IdentityProvider>(path).then(set, () => {});
  useEffect(read, []);
  if (!now) return null;
  const done = (a: MessageAnswer | null | undefined) => {
    if (!a) return;
    toast(said(a, "message"));
    read();
  };
  const remove = async () => {
    if (await ask({ title: t("provider.remove"), text: t("provider.gone"), yes: t("provider.remove"), bad: true })) done(await change<MessageAnswer>("DELETE", path));
  };
  return (
    <section class="box" data-kind="provider">
      <header><h2>{t("provider")}</h2><span class="space" />{now.issuer && <Act class="bare bad" run={remove}>{t("provider.remove")}</Act>}</header>
      <p class="muted small">{t("provider.what")}</p>
      <form key={now.issuer} class="fields" onSubmit={(e) => {
        e.preventDefault();
        const data = Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>;
        const { redirects: _, ...rest } = now;
        void change<MessageAnswer>("POST", path, {
          ...rest, issuer: data["issuer"]!.trim(), client_id: data["client"]!.trim(), client_secret: data["secret"], title: data["title"]!.trim(), admit: rules(data["admit"]!),
        }).then(done);
      }}>
        <label>{t("provider.issuer")}<input name="issuer" required defaultValue={now.issuer} placeholder="login.uni.example" autoComplete="off" /></label>
        <label>{t("provider.client")}<input name="client" required defaultValue={now.client_id} autoComplete="off" /></label>
        <label>{t("provider.secret")}<input name="secret" type="password" autoComplete="new-password" placeholder={now.issuer ? t("provider.kept") : ""} /></label>
        <label>{t("provider.title")}<input name="title" defaultValue={now.title} maxLength={100} autoComplete="off" /></label>
        <label>{t("provider.admit")}<textarea name="admit" required rows={4} spellcheck={false} defaultValue={(now.admit ?? []).map((a) => `${a.who} = ${a.role}`).join("\n")} placeholder={"group:vision = member\n@uni.example = viewer"} /></label>
        <div class="ends"><button class="main">{t("provider.save")}</button></div>
      </form>
      <p class="muted small">{t("provider.register")}</p>
      {(now.redirects ?? []).map((address) => <p key={address}><code>{address}</code> <Copy text={address} /></p>)}
    </section>
  );
}
