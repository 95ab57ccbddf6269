import { useState } from "preact/hooks";
import type { MessageAnswer, NewToken, TokenInfo, TokensAnswer } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { endDrafts } from "../../lib/drafts";
import { when } from "../../lib/format";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { Dialog, ask } from "../../parts/dialog";
import { Select } from "../../parts/select";
import { toast } from "../../parts/toast";
import { Loading, Records, RoleField, roleName } from "./parts";

const lives = ["24h", "168h", "2160h", ""] as const;

/** Who and what may enter: tokens of people and scripts, browsers that are signed in, and codes for machines. */
export function Tokens() {
  const { answer, error, again: read } = useRead<TokensAnswer>("/api/tokens", 0);
  const [making, make] = useState(false);
  const [made, show] = useState<(NewToken & { user: string }) | null>(null);
  const revoke = async (a: TokenInfo) => {
    const own = a.id === me.value?.token;
    if (!a.expired && !(await ask({ title: sp("tokens.revoke"), text: sp(own ? "tokens.own" : "tokens.gone", { user: a.user || sp("tokens.machine") }), yes: sp("tokens.revoke"), bad: true }))) return;
    const done = await change<MessageAnswer>("DELETE", `/api/tokens/${encodeURIComponent(a.id)}`);
    if (!done) return;
    if (own) endDrafts();
    toast(said(done, "message"));
    read();
  };
  const kinds = ["user", "session", "join"] as const;
  return (
    <>
      {kinds.map((kind) => {
        const rows = (answer?.tokens ?? []).toReversed().filter((a) => a.kind === kind && (!a.expired || kind === "user"));
        return (
          <section key={kind} class="box" data-kind={kind}>
            <header><h2>{sp(`tokens.${kind}`)}</h2><span class="space" />
              {kind === "user" && <button type="button" class="main" onClick={() => make(true)}>{sp("tokens.new")}</button>}
              {kind === "join" && <a class="button" href="/add-machine">{t("add")}</a>}
            </header>
            <p class="muted small">{sp(`tokens.${kind}.what`)}</p>
            {!answer && <Loading error={error} />}
            {rows.length > 0 && (
              <Records label={sp(`tokens.${kind}`)}>
                <thead><tr>{kind !== "join" && <th>{t("tokens.who")}</th>}{kind !== "join" ? <th>{t("role")}</th> : <th>{sp("tokens.uses")}</th>}<th>{sp("tokens.made")}</th><th>{sp("tokens.ends")}</th><th><span class="unseen">{sp("tokens.revoke")}</span></th></tr></thead>
                <tbody>
                  {rows.map((a) => (
                    <tr key={a.id}>
                      {kind !== "join" && <td><b>{a.user}</b> {a.id === me.value?.token && <span class="tag">{sp("tokens.this")}</span>}<p class="muted small"><code>{a.id}</code>{a.parent && ` · ${sp("tokens.parent", { id: a.parent })}`}</p></td>}
                      <td data-label={kind === "join" ? sp("tokens.uses") : t("role")}>{kind === "join" ? a.uses : roleName(a.role)}</td>
                      <td class="muted" data-label={sp("tokens.made")}>{when(a.created_at)}{a.by && a.by !== a.user && ` · ${a.by}`}</td>
                      <td class={a.expired ? "warn" : "muted"} data-label={sp("tokens.ends")}>{a.expired ? sp("tokens.expired", { time: a.expires ? when(a.expires) : "" }) : a.expires ? when(a.expires) : sp("tokens.never")}</td>
                      <td class="actions"><Act class="bare bad" run={() => revoke(a)}>{sp(a.expired ? "tokens.delete" : "tokens.revoke")}</Act></td>
                    </tr>
                  ))}
                </tbody>
              </Records>
            )}
          </section>
        );
      })}
      {making && (
        <Dialog title={sp("tokens.new")} close={() => make(false)}>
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
            <label>{t("role")}<RoleField value="member" /></label>
            <label>{sp("tokens.ends")}<Select name="ttl" value="2160h" options={lives.map((l) => [l, sp(`tokens.life.${l || "ever"}`)])} /></label>
            <div class="ends"><button class="main">{sp("tokens.create")}</button></div>
          </form>
        </Dialog>
      )}
      {made && (
        <Dialog title={sp("tokens.for", { user: made.user })} close={() => show(null)}>
          <p>{sp("tokens.once")}</p>
          <p class="command secret"><code>{made.token}</code><Copy text={made.token} /></p>
          <p class="muted small">{sp("tokens.use")}</p>
          <p class="command"><code>{made.login}</code><Copy text={made.login ?? ""} /></p>
          <div class="ends"><button type="button" class="main" onClick={() => show(null)}>{sp("tokens.done")}</button></div>
        </Dialog>
      )}
    </>
  );
}
