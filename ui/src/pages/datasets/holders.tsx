import type { ComponentChildren, JSX } from "preact";
import type { TreeHolder } from "../../api.gen";
import { dt } from "../../i18n/datasets";
import { bytes, percent } from "../../lib/format";
import { timeLeft } from "../../parts/estimate";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";
import { Bar } from "../../parts/spark";

function Status({ holder: h }: { holder: TreeHolder }): JSX.Element {
  if (h.state === "failed") return <span class="badge bad"><Icon name="failed" size={14} />{dt("failed")}</span>;
  if (h.state === "copying" || h.syncing) return <span class="badge busy"><Icon name="pending" size={14} />{dt("copying")}</span>;
  return <span class="badge good"><Icon name={h.original ? "dataset" : "completed"} size={14} />{dt(h.original ? "original" : "copy")}</span>;
}

function Progress({ holder: h, size }: { holder: TreeHolder; size: number }): JSX.Element {
  const share = Math.min(h.received / Math.max(size, 1), 0.99); // 100% means complete
  const figures = [percent(share), h.rate > 0 && `${bytes(h.rate)}/s`, h.remaining > 0 && timeLeft(h.remaining)];
  return <p class="small"><Bar share={share} high={2} /> {figures.filter(Boolean).join(" · ")}</p>;
}

/** The machines that have or are receiving a dataset version or an environment of this size. */
export function Holders({ list, size, menu }: { list: readonly TreeHolder[] | null; size: number; menu?: (h: TreeHolder) => ComponentChildren }): JSX.Element {
  if (!list?.length) return <p class="warn">{dt("nowhere")}</p>;
  return (
    <ul class="holders">
      {list.map((h) => (
        <li key={h.node} data-holder={h.node}>
          <div class="row">
            <b>{h.node}</b><Status holder={h} />
            {h.pinned && <span class="tag">{dt("pinned")}</span>}
            {!h.online && <span class="tag">{dt("offline")}</span>}
            <span class="space" />{menu?.(h)}
          </div>
          {(h.state === "copying" || h.syncing) && <Progress holder={h} size={size} />}
          {h.original && <p><code class="muted">{h.path}</code></p>}
          {h.reason && <p class="bad small"><Said of={h} field="reason" how /></p>}
        </li>
      ))}
    </ul>
  );
}
