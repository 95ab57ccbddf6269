import type { Availability, Device, Queue } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { number, percent } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { useRead } from "../../live/read";
import { availabilityText } from "../../parts/estimate";
import { kindOf, kinds } from "../../parts/gpus";
import { usersOf } from "./state";

/** The number of users listed. The filter finds the others. */
const named = 8;

/**
 * A summary of the lab: how many GPUs are free, when more will be, and who is using the
 * rest.
 */
export function Summary({ devices }: { devices: readonly Device[] }) {
  const waiting = useRead<Queue>("/api/queue?status=pending&limit=1", 5000).answer?.counts.pending;
  const counts = { free: 0, busy: 0, kept: 0, outside: 0, off: 0 };
  const people = new Map<string, number>();
  let all = 0;
  let use = 0;
  let heard = 0;
  let watts = 0;
  for (const d of devices) {
    for (const g of d.gpus ?? []) {
      all++;
      counts[kindOf(d, g)]++;
      if (d.state !== "active") continue;
      heard++;
      use += g.utilization;
      watts += g.power;
      for (const user of usersOf(g)) people.set(user, (people.get(user) ?? 0) + 1);
    }
  }
  const availability = useRead<Availability>("/api/availability", 10_000, [Object.values(counts).join(), waiting]);
  const ready = waiting !== undefined && !!(availability.answer ?? availability.error);
  const find = place.value.searchParams.get("find");
  // Pick the heaviest users, then sort them by name so that their positions are stable.
  const most = [...people].sort((a, b) => b[1] - a[1]).slice(0, named).sort((a, b) => a[0].localeCompare(b[0]));
  return (
    <section class="gpu-sum" aria-label={t("cluster.summary")}>
      <div>
        <p class={`large ${counts.free ? "good" : ""}`}>{t("cluster.sum", { free: number(counts.free), all: number(all) })}</p>
        <p class="next">
          {ready && availability.answer && <span title={t("cluster.availability")}>{availabilityText(availability.answer)}</span>}
          {ready && <a href="/queue">{waiting ? t("cluster.queue", { n: number(waiting) }) : t("cluster.queue.none")}</a>}
        </p>
      </div>
      <div class="by-state">
        <div class="shares" aria-hidden="true">{kinds.map((k) => counts[k] > 0 && <i key={k} class={`gpu-cell is-${k}`} style={{ flexGrow: counts[k] }} />)}</div>
        <ul class="key">
          {kinds.map((k) => <li key={k} class={counts[k] ? "" : "muted"}><i class={`gpu-cell is-${k}`} />{t(`cluster.kind.${k}`)} <b>{number(counts[k])}</b></li>)}
        </ul>
        <div class="holders">
          {most.map(([user, n]) => <button key={user} type="button" aria-pressed={find === user} title={t("cluster.person", { user })} onClick={() => setQuery({ find: find === user ? null : user, machine: null })}>{user} <b>{number(n)}</b></button>)}
          {people.size > named && <span class="muted">+{people.size - named}</span>}
          <span class="muted load">{[t("cluster.load", { use: percent(use / 100 / (heard || 1)) }), watts > 0 && t("cluster.watts", { n: number(watts / 1000, 1) })].filter(Boolean).join(" · ")}</span>
        </div>
      </div>
    </section>
  );
}
