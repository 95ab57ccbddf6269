import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Dataset, DatasetCopies, DatasetVersion, MachineCache, MessageAnswer, Scan, TreeHolder } from "../../api.gen";
import { dt } from "../../i18n/datasets";
import { said } from "../../i18n/i18n";
import { bytes, number, when } from "../../lib/format";
import { health } from "../../live/health";
import { me } from "../../live/live";
import { Act } from "../../parts/act";
import { ask } from "../../parts/dialog";
import { MenuButton, type Item } from "../../parts/menu";
import { Said } from "../../parts/said";
import { toast } from "../../parts/toast";
import { modify, urlOf } from "./changes";
import { ShareForm, SourceForm } from "./forms";
import { Holders } from "./holders";
import { follow } from "./scans";

/** A menu item that changes the cluster, and is disabled while that is impossible. */
const item = (text: string, run: () => unknown, bad = false): Item => ({ text, run, bad, off: health.value.closed });

const copies = (d: Dataset, action: "sync" | "pin" | "unpin", which: DatasetCopies): Promise<unknown> => modify("POST", urlOf(d, action), which);

async function update(d: Dataset): Promise<void> {
  const scan = await modify<Scan>("POST", urlOf(d, "update"), {});
  if (scan) void follow(d.ref, scan);
}

/** Removes a dataset after confirmation, or only the copies on one machine. */
async function remove(d: Dataset, node?: string): Promise<void> {
  const question = { title: dt("remove.of", { name: d.ref }), text: dt("remove.what", { source: `${d.node}:${d.path}` }), yes: dt("remove"), bad: true };
  if (!node && !(await ask(question))) return;
  const response = await modify<MessageAnswer>("DELETE", urlOf(d, "", node ? { node } : {}));
  if (response) toast(said(response, "message"));
}

function sharing(d: Dataset): string {
  return d.lab ? dt("lab") : d.projects?.length ? dt("projects", { projects: d.projects.join(", ") }) : dt("private");
}

function Version({ dataset: d, version: v, mayWrite }: { dataset: Dataset; version: DatasetVersion; mayWrite: boolean }): JSX.Element {
  const newest = v === d.versions?.[0];
  const menu = (h: TreeHolder): JSX.Element | false => {
    const nodes = [h.node];
    const items = [
      mayWrite && h.state === "failed" && item(dt("sync.retry"), () => copies(d, "sync", { nodes, version: v.version })),
      mayWrite && h.state === "complete" && h.original && !h.syncing && item(dt("sync.local"), () => copies(d, "sync", { nodes, version: v.version })),
      d.may_change && newest && (h.pinned || !h.original) && item(dt(h.pinned ? "unpin" : "pin"), () => copies(d, h.pinned ? "unpin" : "pin", { nodes })),
      d.may_change && !h.original && item(dt("drop"), () => remove(d, h.node), true),
    ];
    return items.some(Boolean) && <MenuButton label={dt("actions.on", { name: d.ref, machine: h.node })} items={() => items} />;
  };
  return (
    <article data-version={v.version}>
      <p>{dt("version", { n: v.version })} <span class="muted">· {dt("contents", { n: number(v.files), size: bytes(v.bytes) })} · {when(v.created_at)}</span></p>
      <Holders list={v.holders} size={v.bytes} menu={menu} />
    </article>
  );
}

/** A dataset with its versions, their holders, and the actions that the user may take. */
export function Card({ dataset: d, machines, mayWrite }: { dataset: Dataset; machines: readonly MachineCache[]; mayWrite: boolean }): JSX.Element {
  const [form, open] = useState<"share" | "move" | null>(null);
  const [newest, ...earlier] = d.versions ?? [];
  const own = d.may_change && d.owner === me.value?.user; // administrators may only pin and remove
  const absent = machines.map((m) => m.node).filter((node) => !newest?.holders?.some((h) => h.node === node));
  return (
    <section class="box" data-dataset={d.ref}>
      <header>
        <h2>{d.ref}</h2><span class="tag">{sharing(d)}</span><span class="space" />
        {own && <Act title={dt("update.what")} run={() => update(d)}>{dt("update")}</Act>}
        {mayWrite && (
          <MenuButton label={dt("sync")} items={() => [
            item(dt("sync.all"), () => copies(d, "sync", {})), "-",
            ...absent.map((machine) => item(dt("sync.to", { machine }), () => copies(d, "sync", { nodes: [machine] }))),
          ]}>{dt("sync")}</MenuButton>
        )}
        {d.may_change && (
          <MenuButton label={dt("actions", { name: d.ref })} items={() => [
            own && item(dt("share"), () => open("share")), own && item(dt("move"), () => open("move")), "-", item(dt("remove"), () => remove(d), true),
          ]} />
        )}
      </header>
      {d.problem && <p class="warn"><Said of={d} field="problem" how /></p>}
      {d.warnings?.map((_, i) => <p key={i} class="warn"><Said of={d} field={`warnings.${i}`} how /></p>)}
      {newest && <Version dataset={d} version={newest} mayWrite={mayWrite} />}
      {absent.length > 0 && <p class="muted small">{dt("absent", { machines: absent.join(", ") })}</p>}
      {earlier.length > 0 && (
        <details>
          <summary>{dt("earlier", { n: earlier.length })}</summary>
          {earlier.map((v) => <Version key={v.version} dataset={d} version={v} mayWrite={mayWrite} />)}
        </details>
      )}
      {form === "share" && <ShareForm dataset={d} close={() => open(null)} />}
      {form === "move" && <SourceForm dataset={d} machines={machines} close={() => open(null)} />}
    </section>
  );
}
