import { useLayoutEffect, useRef } from "preact/hooks";
import type { Device, GPU } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { experiments, me } from "../../live/live";
import { keptFor } from "../../parts/forecast";
import { free, kindOf, model } from "../../parts/gpus";
import { Icon } from "../../parts/icon";
import { together, usersOf } from "./state";
import type { Shared } from "./warnings";

/** A machine with the GPUs, and the runs without a GPU, that match the filter. */
export interface Shown { d: Device; gpus: readonly GPU[]; runs: readonly number[] }

/** The most recently opened machine, which gets the focus when the grid is shown again. */
let opened = "";

/**
 * The GPUs of a machine from left to right. Adjacent GPUs of one experiment are merged into a wider
 * cell.
 */
function Cells({ d, gpus }: Omit<Shown, "runs">) {
  const groups: GPU[][] = [];
  for (const g of d.gpus ?? []) {
    if (together(groups.at(-1)?.[0], g)) groups.at(-1)!.push(g);
    else groups.push([g]);
  }
  return (
    <span class="cells" aria-hidden="true">
      {groups.map((group) => {
        const g = group[0]!;
        const kind = gpus.includes(g) ? kindOf(d, g) : "other";
        const users = kind === "busy" || kind === "outside" ? usersOf(g) : [];
        const what = kind === "busy" ? `#${g.experiment} ${experiments.value.get(g.experiment!)?.name ?? ""}` : kind === "kept" && g.kept ? keptFor(g.kept) : t(`cluster.kind.${kindOf(d, g)}`);
        return (
          <i key={g.uuid} class={`gpu-cell is-${kind} ${kind === "busy" && users.includes(me.value?.user ?? "") ? "own" : ""}`} style={{ gridColumn: `span ${group.length}` }}
            title={[`GPU ${group.map((x) => x.index).join(", ")}`, ...users, what].join(" · ")}>
            {kind === "outside" ? "!" : [...(users[0] ?? "")].slice(0, group.length * 2 - 1).join("")}
          </i>
        );
      })}
    </span>
  );
}

/** Moves the focus between machines with the arrow keys. */
function move(e: KeyboardEvent): void {
  const all = [...(e.currentTarget as HTMLElement).querySelectorAll("a")];
  const at = all.indexOf(e.target as HTMLAnchorElement);
  const row = all.filter((a) => a.offsetTop === all[0]!.offsetTop).length;
  const next = { ArrowRight: at + 1, ArrowLeft: at - 1, ArrowDown: at + row, ArrowUp: at - row, Home: 0, End: all.length - 1 }[e.key];
  if (next === undefined || e.altKey) return;
  e.preventDefault();
  all[next]?.focus();
}

/** A large lab on one screen: one tile per machine, which links to its details. */
export function Grid({ machines, shared }: { machines: readonly Shown[]; shared: Shared }) {
  const at = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    if (document.activeElement === document.body) [...at.current!.querySelectorAll("a")].find((a) => a.dataset.machine === opened)?.focus();
    opened = "";
  }, []);
  return (
    <ul class="machine-grid" ref={at} onKeyDown={move}>
      {machines.map(({ d, gpus }, i) => {
        const n = (d.gpus ?? []).filter((g) => free(d, g)).length;
        const word = d.state !== "active" ? t("cluster.tile.away") : d.draining ? t("cluster.tile.drained") : !d.gpus?.length ? t("cluster.cpu") : "";
        return (
          <li key={d.id}>
            <a href={`?machine=${encodeURIComponent(d.name)}`} data-machine={d.name} data-begin={i === 0 ? "" : undefined} class={d.state === "active" ? "" : "away"} onClick={() => (opened = d.name)}
              title={[d.name, ...new Set((d.gpus ?? []).map((g) => model(g.name)))].join(" · ")}>
              <b class="clip">{d.name}</b>
              {!!(d.warnings?.some((w) => !shared.has(w)) || d.strays?.length) && <span class="warn"><Icon name="warning" size={12} /><span class="unseen">{t("execute.warnings")}</span></span>}
              <span class={d.state !== "active" || d.draining ? "warn" : n ? "good" : "muted"}>{word || t("cluster.tile.free", { n })}</span>
              <Cells d={d} gpus={gpus} />
            </a>
          </li>
        );
      })}
    </ul>
  );
}
