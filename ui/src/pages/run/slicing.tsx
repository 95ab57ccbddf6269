import { useState } from "preact/hooks";
import { choices, clearRecord, setResumable, type Choice, type Verdict } from "../../actions/resumable";
import type { Attempt, Detail, Pause, Protection, Scheduling, Takeover } from "../../api.gen";
import { OptionForm } from "../../actions/option";
import { st } from "../../i18n/slicing";
import { health } from "../../live/health";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Copy } from "../../parts/copy";
import { age, duration, when } from "../../lib/format";
import { aboutRange, startText } from "../../parts/estimate";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";
import { attemptAddress } from "./words";

export interface Controls {
  run: Detail;
  /** Why the user may not change the run, or "". */
  off: string;
  /** Fetches the run again. A program's record changes without an event for its runs. */
  refresh: () => void;
}

function ClearRecord({ run, off, refresh }: Controls) {
  return <Act off={off} run={() => clearRecord(run.id, run.resumable.record as Verdict).then(refresh)}>{st("record.clear")}</Act>;
}

function PauseReason({ of: p }: { of: Pause }) {
  return p.for ? <a href={`/runs/${p.for}`}><Said of={p} field="reason" /></a> : <Said of={p} field="reason" />;
}

/** Says which save would survive the loss of the run's machine. */
function protectionText({ saved_at, newest_at, copy_within_s }: Protection): string {
  if (!saved_at) return st("protected.none");
  if (Date.parse(newest_at) <= Date.parse(saved_at)) return st("protected.newest", { age: age(saved_at) });
  return st(copy_within_s ? "protected.earlier" : "protected.copying", { age: age(saved_at), bound: duration(copy_within_s) });
}

/** The lines in a run's header about its pause, and about what an interruption would do. */
export function PauseNotices(controls: Controls) {
  const { run } = controls;
  const outlook = run.if_interrupted;
  const startedOver = run.resumable.record === "started_over" && (!run.ended_at || run.attempts?.some((a) => a.verdict === "started_over"));
  return (
    <>
      {run.paused && (
        <p class="why" id="run-paused">
          <Icon name="paused" size={14} />
          <span><PauseReason of={run.paused} /> · {st("paused.since", { time: when(run.paused.since) })} · <b>{startText(run.expected_start, true, aboutRange)}</b></span>
        </p>
      )}
      {outlook && (
        <p class="why" id="run-if-interrupted">
          <Icon name={outlook.command ? "warning" : "pending"} size={14} />
          <span><span class={outlook.command ? "warn" : "muted"}><Said of={outlook} field="sentence" /></span>{outlook.command && <Copy text={outlook.command} />}</span>
        </p>
      )}
      {run.status === "running" && run.protection && (
        <p class="why" id="run-protected"><Icon name="pending" size={14} /><span class="muted">{protectionText(run.protection)}</span></p>
      )}
      {startedOver && (
        <p class="why" id="run-started-over">
          <Icon name="warning" size={14} />
          <span><span class="warn">{st("record.notice")}</span> {!controls.off && <ClearRecord {...controls} />}</span>
        </p>
      )}
    </>
  );
}

/** Whether a run is resumable and why, with the controls that change it. */
export function Resumability(controls: Controls) {
  const { run, off } = controls;
  const { resumable } = run;
  const scheduling = useRead<Scheduling>("/api/scheduling", 0).answer;
  // The select shows the choice while it is being sent, and the run's option again afterwards.
  const [sending, send] = useState<Choice | null>(null);
  const choose = (choice: Choice) => {
    send(choice);
    void setResumable([run], choice).then(() => send(null));
  };
  return (
    <div class="resumability" id="run-resumable">
      <p><b>{st(resumable.value ? "resumable.is" : "resumable.is.not")}</b> <Said of={resumable} field="reason" /></p>
      {scheduling?.time_slicing === false && <p class="muted">{st("slicing.off")}</p>}
      <div class="row">
        {run.status !== "completed" && (
          <label class="row" title={off || st("resumable.what")}>{st("resumable")}
            <select name="resumable" value={sending ?? resumable.option} disabled={!!(off || health.value.closed)} onChange={(e) => choose(e.currentTarget.value as Choice)}>
              {choices.map((c) => <option key={c} value={c}>{st(`resumable.${c}`)}</option>)}
            </select>
          </label>
        )}
        {resumable.record && !off && <ClearRecord {...controls} />}
      </div>
      {!!(run.spec.command?.length || run.spec.shell) && <OptionForm name="on_resume" path={`/api/queue/${run.id}`} value={`${run.spec.options.on_resume ?? ""}`} off={off} done={controls.refresh} />}
    </div>
  );
}

/** From which save an attempt continued, or that it loaded none. */
export function TakeoverLine({ of: x }: { of: Takeover }) {
  const text = st(`takeover.${x.loaded ? "loaded" : "none"}${x.at ? ".at" : ""}`, { time: x.at ? when(x.at) : "" });
  return <p class={x.loaded ? "muted small" : "warn"}>{x.inferred ? st("takeover.inferred", { text }) : text}</p>;
}

/** Returns the paused attempt that an attempt continues, if any. */
export function pausedBefore(run: Detail, attempt: number): Attempt | undefined {
  const previous = run.attempts?.findLast((a) => a.number < attempt && a.started_at);
  return previous?.class === "paused" ? previous : undefined;
}

/** A link to the output from before a pause, above the log of the attempt that continues it. */
export function EarlierOutput({ run, attempt }: { run: Detail; attempt: number }) {
  const previous = pausedBefore(run, attempt);
  if (!previous) return null;
  return <p class="earlier muted">{st("paused.earlier")} <a href={attemptAddress(run, previous.number)}>{st("paused.earlier.log", { n: previous.number })}</a></p>;
}
