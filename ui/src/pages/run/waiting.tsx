import type { Detail, Explanation } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { positionOf } from "../../live/live";
import { useRead } from "../../live/read";
import { aboutRange, startText } from "../../parts/estimate";
import { Basis, inLine, Points, PromisedStart, TransferLine } from "../../parts/forecast";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";

/** The line in a run's header that says what it waits for, and when it is expected to start. */
export function Reason({ run }: { run: Detail }) {
  const pending = run.status === "pending";
  if (!run.reason && !pending) return null;
  return (
    <p class="why" id="run-reason">
      <Icon name="pending" size={14} />
      <span>
        {pending && <b>{inLine(positionOf(run))} · {startText(run.expected_start, false, aboutRange)}</b>}
        {pending && run.reason && " · "}
        <Said of={run} field="reason" />
      </span>
    </p>
  );
}

/** The end of a run's timeline: why it has waited, and the basis of its expected start or end. */
export function Forecast({ run }: { run: Detail }) {
  const pending = run.status === "pending";
  const running = run.status === "running";
  const expected = pending ? run.expected_start : run.expected_end;
  const answer = useRead<Explanation>(`/api/queue/${run.id}/why`, pending ? 5000 : running ? 15_000 : 0, [run.status, run.attempt, run.started_at, run.reason, !expected]).answer;
  if (!answer || (!pending && !running && !answer.waited?.length)) return null;
  // The run's own estimate replaces that of the explanation, which may be a few seconds older or
  // newer, so that the page shows only one.
  const known = expected?.overrun ? null : expected;
  const x = { ...answer, estimate: pending ? known : null, left: running ? known : null };
  return (
    <div class="forecast" id="run-waiting">
      {pending && <PromisedStart of={x} />}
      {x.transfer && <TransferLine of={x.transfer} />}
      {running && x.activity && <p><Said of={x} field="activity" /></p>}
      {run.status !== "failed" && <Points of={x} field="hints" />}
      <Points of={x} field="waited" />
      {running && <p><b>{t("forecast.ends", { time: aboutRange(expected) })}</b></p>}
      {(pending || running) && <p class="muted"><Basis of={x} /></p>}
    </div>
  );
}
