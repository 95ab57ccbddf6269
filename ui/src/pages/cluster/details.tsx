import "../../base";
import type { JSX } from "preact";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { cluster, devices, me } from "../../live/live";
import { Copy } from "../../parts/copy";
import { Said } from "../../parts/said";
import { Checks } from "./checks";

/** What the machines' cards leave out: their membership, the consensus, and the checks. */
export default function Details(): JSX.Element | null {
  const c = cluster.value;
  if (!c) return null;
  return (
    <div class="settings">
      <section class="box">
        <div class="scrolls" tabIndex={0} role="region" aria-label={t("settings.machines")}>
          <table class="members">
            <thead><tr><th>{sp("machines.name")}</th><th>{t("role")}</th><th class="more">{sp("machines.labels")}</th><th>{sp("machines.version")}</th><th class="more">{sp("machines.address")}</th><th class="more">{sp("machines.matched")}</th><th class="more">{sp("machines.joined")}</th></tr></thead>
            <tbody>
              {c.nodes?.map((n) => (
                <tr key={n.id} data-node={n.name}>
                  <td><a href={`/?machine=${encodeURIComponent(n.name)}`}><b>{n.name}</b></a></td>
                  <td class={n.stuck ? "bad" : ""}>{t(`part.${n.role}` as "part.leader")}{n.no_exec && ` · ${sp("machines.noexec")}`}</td>
                  <td class="more">{Object.entries(devices.value?.find((d) => d.id === n.id)?.labels ?? {}).map(([k, v]) => <span key={k} class="tag">{k}={v}</span>)}</td>
                  <td>{n.version}</td>
                  <td class="muted more">{n.http}</td>
                  <td class="muted more">{n.replica_matched_at ? when(n.replica_matched_at) : "–"}</td>
                  <td class="muted more">{when(n.joined_at)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
        <p class="muted small">{sp("machines.labels.how")} <code>sudo cvlab install --label zone=b</code><Copy text="sudo cvlab install --label zone=b" /></p>
        <p class="muted small"><a href="/api/cluster/certificates" download="cvlab.pem">{sp("machines.certificates")}</a></p>
      </section>
      <section class="box">
        <h2>{sp("machines.decide")}</h2>
        <dl class="figures">
          <div><dt>{sp("machines.leader")}</dt><dd>{c.leader?.name ?? sp("machines.noleader")}</dd></div>
          <div><dt>{sp("machines.voters")}</dt><dd>{c.voters}</dd></div>
          <div><dt>{sp("machines.tolerates")}</dt><dd>{c.tolerates}</dd></div>
        </dl>
        {(["trouble", "no_room", "note"] as const).map((x) => c[x] && <p key={x} class={x === "note" ? "muted" : "warn"}><Said of={c} field={x} how /></p>)}
        {c.advice?.map((x, i) => <p key={x} class="warn"><Said of={c} field={`advice.${i}`} how /></p>)}
        {c.problems?.map((x, i) => <p key={x} class="warn"><Said of={c} field={`problems.${i}`} how /></p>)}
      </section>
      {me.value?.role !== "viewer" && <Checks />}
    </div>
  );
}
