import { useEffect, useState } from "preact/hooks";
import type { MessageAnswer, NewToken, TokenInfo, TokensAnswer } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { when } from "../../lib/format";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { cluster, me } from "../../live/live";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { Dialog, ask } from "../../parts/dialog";
import { toast } from "../../parts/toast";
import { Provider } from "./provider";

const lives = ["24h", "168h", "2160h", ""] as const;
const roles = ["viewer", "member", "admin"] as const;

/** Who and what may enter: tokens of people and scripts, browsers that are signed in, and codes for machines. */
export function Tokens() {
  const [list, set] = useState<readonly TokenInfo[] | null>(null);
  const [making, make] = useState(false);
  const [made, show] = useState<(NewToken & { user: string }) | null>(null);
  const read = () => void get<TokensAnswer>("/api/tokens").then((a) => set((a.tokens ?? []).toReversed()), () => {});
  useEffect(read, []);
  const revoke = async (a: TokenInfo) => {
    const own = a.id === me.value?.token;
    if (!(await ask({ title: t("tokens.revoke"), text: t(own ? "tokens.own" : "tokens.gone", { user: a.user || t("tokens.machine") }), yes: t("tokens.revoke"), bad: true }))) return;
    const done = await change<MessageAnswer>("DELETE", `/api/tokens/${encodeURIComponent(a.id)}`);
    if (!done) return;
    toast(said(done, "message"));
    read();
  };
  const kinds = ["user", "session", "join"] as const;
  return (
    <>
      {kinds.map((kind) => {
        const rows = (list ?? []).filter((a) => a.kind === kind && !a.expired && (kind !== "join" || a.uses > 0));
        return (
          <section key={kind} class="box" data-kind={kind}>
            <header><h2>{t(`tokens.${kind}`)}</h2><span class="space" />
              {kind === "user" && <button type="button" class="main" onClick={() => make(true)}>{t("tokens.new")}</button>}
              {kind === "join" && <a class="button" href="/add-machine">{t("add")}</a>}
            </header>
            <p class="muted small">{t(`tokens.${kind}.what`)}</p>
            {rows.length > 0 && (
              <div class="scrolls" tabIndex={0} role="region" aria-label={t(`tokens.${kind}`)}>
                <table>
                  <thead><tr>{kind !== "join" && <th>{t("tokens.who")}</th>}{kind !== "join" ? <th>{t("role")}</th> : <th>{t("tokens.uses")}</th>}<th>{t("tokens.made")}</th><th>{t("tokens.ends")}</th><th><span class="unseen">{t("tokens.revoke")}</span></th></tr></thead>
                  <tbody>
                    {rows.map((a) => (
                      <tr key={a.id}>
                        {kind !== "join" && <td><b>{a.user}</b> {a.id === me.value?.token && <span class="tag">{t("tokens.this")}</span>}<p class="muted small"><code>{a.id}</code>{a.parent && ` · ${t("tokens.parent", { id: a.parent })}`}</p></td>}
                        <td>{kind === "join" ? a.uses : t(`role.${a.role}` as "role.admin")}</td>
                        <td class="muted">{when(a.created_at)}{a.by && a.by !== a.user && ` · ${cluster.value?.nodes?.find((n) => n.id === a.by)?.name ?? a.by}`}</td>
                        <td class="muted">{a.expires ? when(a.expires) : t("tokens.never")}</td>
                        <td class="end"><Act class="bare bad" run={() => revoke(a)}>{t("tokens.revoke")}</Act></td>
                      </tr>
                    ))}
                  </tbody>
                </table>
              </div>
            )}
          </section>
        );
      })}
      <Provider />
      {making && (
        <Dialog title={t("tokens.new")} close={() => make(false)}>
          <form class="fields" onSubmit={(e) => {
            e.preventDefault();
            const data = Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>;
            const user = data["user"]!.trim();
            void change<NewToken>("POST", "/api/tokens", { kind: "user", user, role: data["role"], ...(data["ttl"] ? { ttl: data["ttl"] } : {}) }).then((a) => {
              if (!a) return;
              make(false);
              show({ ...a, user });
              read();
            });
          }}>
            <label>{t("tokens.who")}<input name="user" required maxLength={64} autoComplete="off" autoFocus /></label>
            <label>{t("role")}<select name="role" defaultValue="member">{roles.map((r) => <option key={r} value={r}>{t(`role.${r}`)} – {t(`role.${r}.what`)}</option>)}</select></label>
            <label>{t("tokens.ends")}<select name="ttl" defaultValue="2160h">{lives.map((l) => <option key={l} value={l}>{t(`tokens.life.${l || "ever"}` as "tokens.life.24h")}</option>)}</select></label>
            <div class="ends"><button class="main">{t("tokens.create")}</button></div>
          </form>
        </Dialog>
      )}
      {made && (
        <Dialog title={t("tokens.for", { user: made.user })} close={() => show(null)}>
          <p>{t("tokens.once")}</p>
          <p class="command secret"><code>{made.token}</code><Copy text={made.token} /></p>
          <p class="muted small">{t("tokens.use")}</p>
          <p class="command"><code>{made.login}</code><Copy text={made.login ?? ""} /></p>
          <div class="ends"><button type="button" class="main" onClick={() => show(null)}>{t("tokens.done")}</button></div>
        </Dialog>
      )}
    </>
  );
}
