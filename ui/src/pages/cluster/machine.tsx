import type { ComponentChildren } from "preact";
import type { ClusterNode, Device, MessageAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { age, number, percent } from "../../lib/format";
import { go } from "../../lib/router";
import { shownName } from "../../lib/label";
import { change } from "../../actions/change";
import { cluster, me } from "../../live/live";
import { Act } from "../../parts/act";
import { ask } from "../../parts/dialog";
import { Icon } from "../../parts/icon";
import { MenuButton } from "../../parts/menu";
import { model } from "../../parts/gpus";
import { Said } from "../../parts/said";
import { Bar } from "../../parts/spark";
import { toast } from "../../parts/toast";
import { Heartbeat, Silence } from "./heartbeat";
import { Warning, type Shared } from "./warnings";

async function drain(d: Device, on: boolean, now = false): Promise<void> {
  const lost = now ? d.unsaved ?? [] : [];
  const names = lost.map((e) => t("cluster.unsaved.one", { id: e.id, name: shownName(e), user: e.user, age: age(e.since) })).join("; ");
  if (lost.length && !(await ask({ title: t("cluster.drain.now"), text: t("cluster.unsaved", { list: names }), yes: t("cluster.unsaved.yes"), bad: true }))) return;
  const done = await change<MessageAnswer>("POST", `/api/devices/${encodeURIComponent(d.id)}/${on ? "drain" : "resume"}`, on ? { now } : undefined);
  if (done) toast(t(on ? "cluster.drained" : "cluster.resumed", { node: d.name }), { undo: () => drain(d, !on) });
}

/** A machine with its cards. One that is not heard is dashed and says since when, and what that means for its experiments. */
export function Machine({ device: d, node, shared, children }: { device: Device; node: ClusterNode | undefined; shared: Shared; children: ComponentChildren }) {
  const off = me.value?.role === "admin" ? "" : t("cluster.admin");
  const models = [...new Set((d.gpus ?? []).map((g) => model(g.name)))];
  const away = d.state !== "active";
  const share = (s: { used: number; total: number }) => (s.total ? s.used / s.total : 0);
  const size = (s: { used: number; total: number }) => `${number(s.used / 2 ** 30)} / ${number(s.total / 2 ** 30)} GiB`;
  return (
    <section class={`machine ${away ? "away" : ""}`} aria-label={d.name}>
      <header>
        <h2 class="clip" title={d.name}>{d.name}</h2>
        <div class="facts">
          {d.draining && <span class="warn">{t("cluster.draining")}</span>}
          {models.length > 0 && <span class="muted clip">{models.join(", ")} ×{d.gpus!.length}</span>}
          {node?.role === "leader" && !away && <span class="tag">{t("part.leader")}</span>}
          {node?.version && (cluster.value?.versions?.length ?? 0) > 1 && <span class="muted">{t("cluster.version", { version: node.version })}</span>}
          {!away && <span class="figure"><b>{t("cluster.cpu")}</b> {d.cpu.cores ? percent(d.cpu.utilization / 100) : t("cluster.na")}</span>}
          {!away && <span class="figure"><b>{t("cluster.ram")}</b> {d.memory.total ? size(d.memory) : t("cluster.na")}</span>}
          {!away && <span class="figure disk"><b>{t("cluster.disk")}</b> <Bar share={share(d.disk)} high={0.9} /> {d.disk.total ? percent(share(d.disk)) : t("cluster.na")}</span>}
        </div>
        <Heartbeat device={d} />
        {/* The second click of a double click would meet the opposite action. */}
        <span onClickCapture={(e) => e.detail > 1 && e.stopPropagation()}>
          <Act class={d.draining ? "" : "bare"} off={off} run={() => drain(d, !d.draining)}>{t(d.draining ? "cluster.resume" : "cluster.drain")}</Act>
        </span>
        <MenuButton label={t("table.actions", { row: d.name })} items={() => [
          { text: t("cluster.drain.now"), off, run: () => drain(d, true, true) },
          { text: t("cluster.remove"), off, bad: true, run: () => go(`/storage?remove=${encodeURIComponent(d.id)}`) },
        ]} />
      </header>
      {away && d.state !== "unreachable" && (
        <p class="note warn">
          <Silence device={d} />
          {!!d.running?.length && <> · {t("cluster.away.holds", { list: d.running.map((id) => `#${id}`).join(", ") })}</>}
        </p>
      )}
      {d.warnings?.map((w) => !shared.has(w) && <Warning key={w} device={d} text={w} />)}
      {d.strays?.map((s) => <p key={s.token} class="note row"><span class="warn"><Icon name="warning" size={14} /></span><span>#{s.experiment}: <Said of={s} field="reason" /></span></p>)}
      {!d.gpus?.length && <p class="note muted">{t(d.no_exec ? "cluster.noexec" : "cluster.nogpu")}</p>}
      {!!(d.gpus?.length || d.running?.length) && <ul>{children}</ul>}
    </section>
  );
}
