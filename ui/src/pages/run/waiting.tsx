import type { Detail, Explanation } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { useRead } from "../../live/read";
import { about, Headline, Points, TransferLine } from "../../parts/forecast";
import { Said } from "../../parts/said";

/** When a run is expected to start or finish, and why it has waited. */
export function Waiting({ run }: { run: Detail }) {
  const pace = run.status === "pending" ? 5000 : run.status === "running" ? 15_000 : 0;
  const x = useRead<Explanation>(`/api/queue/${run.id}/why`, pace, [run.status, run.attempt, run.started_at, run.reason, !run.progress?.stall]).answer;
  if (!x || (x.status !== "pending" && !x.left && !x.waited?.length)) return null;
  return (
    <section class="part" id="run-waiting">
      <h2>{t("forecast.waited")}</h2>
      {x.status === "pending" && <Headline of={x} />}
      {x.transfer && <TransferLine of={x.transfer} />}
      <Points of={x} field="hints" />
      <Points of={x} field="waited" />
      {x.left && <p><b>{t("forecast.ends", { time: about(x.left) })}</b> <span class="muted">· <Said of={x.left} field="basis" /></span></p>}
    </section>
  );
}
