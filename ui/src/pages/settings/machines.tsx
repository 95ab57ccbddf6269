import type { ClusterNode } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { duration, now, number, when } from "../../lib/format";
import { go } from "../../lib/router";
import { change } from "../../actions/change";
import { cluster, devices, heardAt, me } from "../../live/live";
import { Copy } from "../../parts/copy";
import { ask } from "../../parts/dialog";
import { MenuButton, type Item } from "../../parts/menu";
import { Said } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { toast } from "../../parts/toast";
import { Checks } from "./checks";

/** The machines of the cluster and what an administrator does with them. */
export function Machines() {
  const c = cluster.value;
  if (!c) return <Skeleton rows={5} />;
  const admin = me.value?.role === "admin";
  return (
    <>
      <section class="box">
        <header><h2>{t("settings.machines")}</h2><span class="space" />{admin && <a class="button main" href="/add-machine">{t("add")}</a>}</header>
        <div class="scrolls" tabIndex={0} role="region" aria-label={t("settings.machines")}>
          <table class="members">
            <thead><tr><th>{sp("machines.name")}</th><th>{t("role")}</th><th>{t("state")}</th><th class="end">GPU</th><th class="more">{sp("machines.labels")}</th><th class="more">{sp("machines.version")}</th><th class="more">{sp("machines.address")}</th><th class="more">{sp("machines.matched")}</th><th class="more">{sp("machines.joined")}</th>{admin && <th><span class="unseen">{t("table.menu")}</span></th>}</tr></thead>
            <tbody>
              {(c.nodes ?? []).map((n) => {
                const d = devices.value?.find((x) => x.id === n.id);
                const at = heardAt.value.get(n.id);
                const heard = at ? Math.max(0, now.value - at) / 1000 : n.last_heard_s;
                return (
                  <tr key={n.id} data-node={n.name}>
                    <td><a href={`/?machine=${encodeURIComponent(n.name)}`}><b>{n.name}</b></a></td>
                    <td>{t(`part.${n.role}` as "part.leader")}{n.no_exec && ` · ${sp("machines.noexec")}`}</td>
                    <td class={n.state !== "alive" || n.stuck ? "bad" : n.draining ? "warn" : ""}>
                      {n.state !== "alive" ? sp("machines.silent", { age: heard == null ? "" : duration(heard) }) : n.draining ? sp("machines.draining", { n: d?.running?.length ?? 0 }) : sp("machines.works")}
                    </td>
                    <td class="end">{number(n.gpus)}</td>
                    <td class="more">{Object.entries(d?.labels ?? {}).map(([k, v]) => <span key={k} class="tag">{k}={v}</span>)}</td>
                    <td class="more">{n.version}</td>
                    <td class="muted more">{n.http}</td>
                    <td class="muted more">{n.replica_matched_at ? when(n.replica_matched_at) : "–"}</td>
                    <td class="muted more">{when(n.joined_at)}</td>
                    {admin && <td><MenuButton label={t("table.actions", { row: n.name })} items={() => actions(n)} /></td>}
                  </tr>
                );
              })}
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
    </>
  );
}

/** What an administrator can do with a machine. */
function actions(n: ClusterNode): Item[] {
  const at = `/api/devices/${encodeURIComponent(n.id)}`;
  const say = (done: { message: string } | undefined) => done && toast(said(done, "message"));
  return [
    n.draining ? { text: t("cluster.resume"), run: async () => say(await change("POST", `${at}/resume`)) } : { text: t("cluster.drain"), run: async () => say(await change("POST", `${at}/drain`, {})) },
    { text: t("cluster.drain.now"), run: async () => {
      if (await ask({ title: t("cluster.drain.now"), text: sp("machines.drainnow.what", { name: n.name }), yes: t("cluster.drain.now") })) say(await change("POST", `${at}/drain`, { now: true }));
    } },
    "-",
    { text: sp("machines.remove"), bad: true, run: () => go(`/storage?remove=${encodeURIComponent(n.id)}`) },
  ];
}
