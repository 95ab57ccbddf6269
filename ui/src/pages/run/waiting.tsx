import type { Detail, Explanation } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { useRead } from "../../live/read";
import { aboutRange } from "../../parts/estimate";
import { Basis, Headline, Points, TransferLine } from "../../parts/forecast";

/** When a run is expected to start or finish, and why it has waited. */
export function Waiting({ run }: { run: Detail }) {
  const pending = run.status === "pending";
  const running = run.status === "running";
  const expected = pending ? run.expected_start : run.expected_end;
  const answer = useRead<Explanation>(`/api/queue/${run.id}/why`, pending ? 5000 : running ? 15_000 : 0, [run.status, run.attempt, run.started_at, run.reason, !expected]).answer;
  if (!answer || (!pending && !running && !answer.waited?.length)) return null;
  // The run's own estimate replaces that of the explanation, which may be a few seconds older or
  // newer, so that the page shows only one.
  const known = expected?.overrun ? null : expected;
  const x = { ...answer, estimate: pending ? known : null, left: running ? known : null, requeued: "" };
  return (
    <section class="part" id="run-waiting">
      <h2>{t("forecast.waited")}</h2>
      {pending && <Headline of={x} />}
      {x.transfer && <TransferLine of={x.transfer} />}
      <Points of={x} field="hints" />
      <Points of={x} field="waited" />
      {running && <p><b>{t("forecast.ends", { time: aboutRange(expected) })}</b></p>}
      {(pending || running) && <p class="muted"><Basis of={x} /></p>}
    </section>
  );
}
