import { useEffect, useState } from "preact/hooks";
import type { MessageAnswer, NewToken, TokenInfo, TokensAnswer } from "../../api.gen";
import { said } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { ask } from "../../parts/dialog";
import { toast } from "../../parts/toast";

const path = "/api/me/tokens";

/** The user's tokens for their own computers and scripts. */
export function OwnTokens() {
  const [list, set] = useState<readonly TokenInfo[]>([]);
  const [made, show] = useState<NewToken | null>(null);
  const read = () => void get<TokensAnswer>(path).then((a) => set(a.tokens ?? []), () => {});
  useEffect(read, []);
  const create = async () => {
    const token = await change<NewToken>("POST", path);
    if (token) show(token);
    read();
  };
  const revoke = async (a: TokenInfo): Promise<void> => {
    if (!(await ask({ title: sp("tokens.revoke"), text: sp("own.gone"), yes: sp("tokens.revoke"), bad: true }))) return;
    const done = await change<MessageAnswer>("DELETE", `${path}/${encodeURIComponent(a.id)}`);
    if (done) toast(said(done, "message"));
    read();
  };
  const line = made && `CVLAB_TOKEN=${made.token} ${made.login || `cvlab login ${location.origin}`}`;
  return (
    <section class="box" data-kind="own-tokens">
      <header><h2>{sp("own")}</h2><span class="space" /><Act class="main" run={create}>{sp("own.create")}</Act></header>
      <p class="muted small">{sp("own.what")}</p>
      {line && <p class="command secret" role="status"><code>{line}</code><Copy text={line} /></p>}
      {list.map((a) => (
        <div key={a.id} class="choice">
          <span><code>{a.id}</code> {a.id === me.value?.token && <span class="tag">{sp("tokens.this")}</span>}<p class="muted small">{sp("tokens.made")} {when(a.created_at)}{a.expires && ` · ${sp("own.until", { time: when(a.expires) })}`}{a.parent && ` · ${sp("tokens.parent", { id: a.parent })}`}</p></span>
          <Act class="bare bad" run={() => revoke(a)}>{sp("tokens.revoke")}</Act>
        </div>
      ))}
    </section>
  );
}
