import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Limit, LimitsAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { EditLimits, LimitCells, LimitHeads, diskParts, rightName, rights, whose, type Amount } from "./limitform";
import { Loading, Records } from "./parts";

/**
 * The limits on each user's and project's concurrent usage. All users can read them, and
 * administrators can change them.
 */
export function Limits(): JSX.Element {
  const { answer, error, again } = useRead<LimitsAnswer>("/api/limits", 15_000);
  const [editing, open] = useState<{ limit?: Limit; focus?: Amount } | null>(null);
  const list = answer?.limits ?? [];
  const admin = me.value?.role === "admin";
  return (
    <section class="box">
      <header><h2>{t("limits")}</h2><span class="space" />{admin && <button type="button" class="main" onClick={() => open({})}>{sp("limits.set")}</button>}</header>
      <p class="muted small">{sp("limits.what")}</p>
      {!answer ? <Loading error={error} /> : (
        <Records label={t("limits")}>
          <thead><tr><th>{t("secrets.for")}</th><LimitHeads />{rights.map((r) => <th key={r} title={rightName(r)}>{sp(`limits.${r}.short`)}</th>)}{admin && <th><span class="unseen">{sp("limits.change")}</span></th>}</tr></thead>
          <tbody>
            {list.map((l) => (
              <tr key={`${l.project}/${l.user}`} data-limit={l.user || l.project || "everyone"}>
                <td><b>{whose(l)}</b>{diskParts(l) && <p class="muted small">{diskParts(l)}</p>}</td>
                <LimitCells of={l} edit={admin ? (focus) => open({ limit: l, focus }) : undefined} />
                {rights.map((r) => <td key={r} data-right={r} data-label={sp(`limits.${r}.short`)}>{l.project ? "" : sp(l[r] ? "limits.yes" : "limits.no")}</td>)}
                {admin && <td class="actions"><button type="button" class="bare" aria-label={`${sp("limits.change")}: ${whose(l)}`} onClick={() => open({ limit: l })}>{sp("limits.change")}</button></td>}
              </tr>
            ))}
          </tbody>
        </Records>
      )}
      {editing && <EditLimits of={editing.limit} defaults={list.find((l) => l.everyone)} focus={editing.focus} close={() => open(null)} changed={again} />}
    </section>
  );
}
