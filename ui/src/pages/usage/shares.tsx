import type { Shares as Answer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { hours, number, percent } from "../../lib/format";
import { me } from "../../live/live";
import { useRead } from "../../live/read";

/** The figures by which fair share orders the queue, lowest usage first. */
export function Shares({ by }: { by: "user" | "project" }) {
  const x = useRead<Answer>("/api/shares", 10_000).answer;
  const rows = by === "user" ? x?.people : x?.projects;
  if (!x || !rows?.length) return null;
  return (
    <section class="box" id="shares">
      <header><h2>{t("share")}</h2></header>
      <div class="scrolls" tabIndex={0} role="region" aria-label={t("share")}>
        <table>
          <thead><tr><th>{t(by === "user" ? "tokens.who" : "queue.project")}</th><th class="end">{t("share.hours")}</th><th>{t("usage.share")}</th><th class="end">{t("share.gpus")}</th><th class="end">{t("limits.waiting")}</th></tr></thead>
          <tbody>
            {rows.map((r) => (
              <tr key={r.name} class={by === "user" && r.name === me.value?.user ? "mine" : ""}>
                <th scope="row">{r.name}</th>
                <td class="end"><b>{hours(r.gpu_seconds)}</b></td>
                <td><meter class="more" min={0} max={1} value={r.fraction} aria-label={t("usage.share")} /> {percent(r.fraction)}</td>
                <td class="end">{number(r.gpus)}</td>
                <td class="end">{number(r.waiting)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="muted small">{t("share.decay", { days: x.half_life_s / 86400 })} {t(x.order === "fair" ? "share.on" : "share.off")} {x.rates.high > 1 && st("share.rates", { resumable: percent(x.rates.resumable), high: percent(x.rates.high) })} <a href="/help/scheduling">{t("scheduling")}</a></p>
    </section>
  );
}
