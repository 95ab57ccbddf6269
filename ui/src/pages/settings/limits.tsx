import { useEffect, useState } from "preact/hooks";
import type { Limit, LimitOf, LimitsAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { bytes, number } from "../../lib/format";
import { get } from "../../lib/http";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { Dialog } from "../../parts/dialog";

const amounts = ["gpus", "waiting", "disk"] as const;
const rights = ["high", "urgent"] as const;
type Right = (typeof rights)[number];
const rightName = (r: Right): string => (r === "high" ? st("limits.high") : t("limits.urgent"));
const gb = 1e9;

/** The display name of a limit's subject. */
const whose = (l: Limit) => (l.everyone ? t("limits.everyone") : l.project ? t("secrets.project", { project: l.project }) : l.user);

/** The usage of a limit. A null limit means unlimited. */
function Used({ of: l, write }: { of: LimitOf; write: (n: number) => string }) {
  if (l.limit === null) return l.used === null ? <span class="muted">{t("limits.unlimited")}</span> : <>{write(l.used)}</>;
  if (l.used === null) return <>{write(l.limit)}</>;
  return <span class={l.used >= l.limit ? "warn" : ""}>{t("limits.used", { used: write(l.used), limit: write(l.limit) })}</span>;
}

/** What the disk usage consists of, if it is more than run files. */
function DiskParts({ of: { disk_parts: parts } }: { of: Limit }) {
  if (!parts || parts.code + parts.environments + parts.datasets === 0) return null;
  const kinds = (["runs", "code", "environments", "datasets"] as const).filter((kind) => parts[kind] > 0);
  return <div class="muted small">{kinds.map((kind) => t(`limits.disk.${kind}`, { size: bytes(parts[kind]) })).join(" · ")}</div>;
}

/**
 * The limits on each user's and project's concurrent usage. All users can read them, and
 * administrators can change them.
 */
export function Limits() {
  const [list, set] = useState<readonly Limit[]>([]);
  const [changing, open] = useState<Partial<Limit> | null>(null);
  const read = () => void get<LimitsAnswer>("/api/limits").then((a) => set(a.limits ?? []), () => {});
  useEffect(read, []);
  const admin = me.value?.role === "admin";
  return (
    <section class="box">
      <header><h2>{t("limits")}</h2><span class="space" />{admin && <button type="button" class="main" onClick={() => open({})}>{t("limits.set")}</button>}</header>
      <p class="muted small">{t("limits.what")}</p>
      <div class="scrolls" tabIndex={0} role="region" aria-label={t("limits")}>
        <table>
          <thead><tr><th>{t("secrets.for")}</th><th class="end">{t("limits.gpus")}</th><th class="end">{t("limits.waiting")}</th><th class="end">{t("limits.disk")}</th>{rights.map((r) => <th key={r} class="right-name">{rightName(r)}</th>)}{admin && <th><span class="unseen">{t("limits.change")}</span></th>}</tr></thead>
          <tbody>
            {list.map((l) => (
              <tr key={`${l.project}/${l.user}`} data-limit={l.user || l.project || "everyone"}>
                <td><b>{whose(l)}</b></td>
                <td class="end"><Used of={l.gpus} write={number} /></td>
                <td class="end"><Used of={l.waiting} write={number} /></td>
                <td class="end"><Used of={l.disk} write={bytes} /><DiskParts of={l} /></td>
                {rights.map((r) => <td key={r} data-right={r}>{l.project ? "–" : t(l[r] ? "limits.yes" : "limits.no")}</td>)}
                {admin && <td class="end"><button type="button" class="bare" aria-label={`${t("limits.change")}: ${whose(l)}`} onClick={() => open(l)}>{t("limits.change")}</button></td>}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {changing && <Change of={changing} close={() => open(null)} read={read} />}
    </section>
  );
}

/**
 * Edits the limits of one user or project, and prompts for the name of a new one. An empty field
 * means the limit for everyone, or unlimited.
 */
function Change({ of: l, close, read }: { of: Partial<Limit>; close: () => void; read: () => void }) {
  const known = l.everyone !== undefined;
  const was = (name: (typeof amounts)[number]): string => {
    const limit = l.set?.includes(name) ? l[name]?.limit ?? -1 : undefined;
    return limit === undefined ? "" : String(limit > 0 && name === "disk" ? limit / gb : limit);
  };
  const right = (name: Right): string => (l.set?.includes(name) ? (l[name] ? "yes" : "no") : "");
  return (
    <Dialog title={known ? whose(l as Limit) : t("limits.set")} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        const data = Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>;
        const name = data["name"]?.trim();
        const patch: Record<string, unknown> = known ? { everyone: l.everyone, user: l.user, project: l.project } : { [data["kind"]!]: name };
        const unset: string[] = [];
        for (const x of amounts) {
          const value = data[x]!.trim();
          if (value === was(x)) continue;
          if (value === "") unset.push(x);
          else patch[x] = Number(value) > 0 && x === "disk" ? Math.round(Number(value) * gb) : Number(value);
        }
        for (const r of rights) {
          if ((data[r] ?? "") === right(r)) continue;
          if (data[r]) patch[r] = data[r] === "yes";
          else unset.push(r);
        }
        void change<Limit>("PATCH", "/api/limits", { ...patch, unset }).then((a) => {
          if (!a) return;
          close();
          read();
        });
      }}>
        {!known && (
          <>
            <label>{t("secrets.for")}<select name="kind"><option value="user">{t("limits.person")}</option><option value="project">{t("limits.project")}</option></select></label>
            <label>{t("secrets.name")}<input name="name" required maxLength={200} autoComplete="off" autoFocus /></label>
          </>
        )}
        {amounts.map((x) => <label key={x}>{t(x === "disk" ? "limits.disk.gb" : `limits.${x}`)}<input name={x} type="number" min={-1} step={x === "disk" ? "any" : 1} defaultValue={was(x)} autoFocus={known && x === "gpus"} /></label>)}
        {!l.project && rights.map((r) => (
          <label key={r}>{rightName(r)}
            <select name={r}>{(["", "yes", "no"] as const).map((value) => <option key={value} value={value} selected={value === right(r)}>{t(`limits.${value || "default"}`)}</option>)}</select>
          </label>
        ))}
        <p class="muted small">{t("limits.how")}</p>
        <div class="ends"><button class="main">{t("notify.save")}</button></div>
      </form>
    </Dialog>
  );
}
