import type { Condition, Detail, Explanation } from "../../api.gen";
import { it } from "../../i18n/inside";
import { useRead } from "../../live/read";
import { ConditionText } from "../../parts/conditions";
import { Icon, type IconName } from "../../parts/icon";
import { Said } from "../../parts/said";

const icons: Partial<Record<string, IconName>> = { stalled: "stalled", pausing: "paused" };

/** A condition and its remedy as a line of a run's header. Some types link to a page instead. */
export function ConditionLine({ of: c, run }: { of: Condition; run: Detail }) {
  const text = <ConditionText of={c} />;
  const pausingFor = c.type === "pausing" && run.pausing?.for;
  const remedy = c.type === "stalled" ? <a href="?tab=system">{it("stacks.see")}</a> : c.remedy && <Said of={c} field="remedy" />;
  return (
    <p class="why" id={`run-${c.type}`}>
      <Icon name={icons[c.type] ?? (c.severity === "info" ? "pending" : "warning")} size={14} />
      <span>{pausingFor ? <a href={`/runs/${pausingFor}`}>{text}</a> : text}{remedy && <> · {remedy}</>}</span>
    </p>
  );
}

/** The cause of a run's failure, if it is a known one. Only the run's explanation has it. */
export function Diagnosis({ run }: { run: Detail }) {
  const x = useRead<Explanation>(`/api/queue/${run.id}/why`, 0, [run.attempt]).answer;
  const found = x?.status === "failed" && x.conditions?.find((c) => c.type === "diagnosis");
  return found ? <ConditionLine of={found} run={run} /> : null;
}
