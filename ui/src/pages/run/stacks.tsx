import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Detail, StackGroup, StackProcess, Stacks as Captured } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { when } from "../../lib/format";
import { useRead } from "../../live/read";
import { has } from "../../parts/conditions";
import { Copy } from "../../parts/copy";
import { Refusal, Said } from "../../parts/said";

/** Whether the stacks explain a run's state: it is stalled now, or it ended in a stall. */
const stuck = (run: Detail): boolean => (run.status === "running" ? has(run, "stalled") : run.attempts?.at(-1)?.class === "stalled");

/**
 * The Python stacks of a running attempt, or those saved at a stall. Capturing them disturbs the
 * run a little, so it takes a click unless the run is stuck.
 */
export function Stacks({ run }: { run: Detail }): JSX.Element | null {
  const [chosen, choose] = useState(0);
  const [round, count] = useState(0);
  const attempts = (run.attempts ?? []).filter((a) => a.state === "started" || a.stalled);
  if (attempts.length === 0) return null;
  const shown = chosen || (stuck(run) ? run.attempt : 0);
  return (
    <section class="part stacks" id="run-stacks">
      <div class="row">
        <h2>{it("stacks")}</h2>
        <a class="small" href="/help/troubleshooting#stalled-runs">{it("more")}</a>
        <span class="space" />
        {attempts.map((a) => (
          <button key={a.number} type="button" onClick={() => {
            choose(a.number);
            count(round + 1);
          }}>{a.state === "started" ? it("stacks.capture") : it("stacks.saved", { n: a.number })}</button>
        ))}
      </div>
      {shown > 0 && <Capture key={`${shown} ${round}`} id={run.id} attempt={shown} />}
    </section>
  );
}

function Capture({ id, attempt }: { id: number; attempt: number }): JSX.Element {
  const { answer: stacks, error } = useRead<Captured>(`/api/queue/${id}/stacks?attempt=${attempt}`, 0);
  if (error) return <p class="warn" role="alert"><Refusal error={error} silent={t("act.silent")} /></p>;
  if (!stacks) return <p class="muted" role="status">{it("stacks.reading")}</p>;
  const groups = stacks.groups ?? [];
  const text = groups.map((g) => [...(g.processes ?? []).map(label), said(g, "problem"), trace(g)].filter(Boolean).join("\n")).join("\n\n");
  return (
    <>
      <p class="row muted small">{it(stacks.saved ? "stacks.when.saved" : "stacks.when", { n: stacks.attempt, time: when(stacks.at) })}{text && <Copy text={text} />}</p>
      {groups.map((g, i) => (
        <div key={i} class="group">
          <ul>{g.processes?.map((p) => <li key={`${p.node} ${p.pid}`}>{label(p)}</li>)}</ul>
          {g.problem && <p class="warn"><Said of={g} field="problem" /></p>}
          {!!g.threads?.length && <pre lang="en">{trace(g)}</pre>}
        </div>
      ))}
      {stacks.problems?.map((_, i) => <p key={i} class="warn"><Said of={stacks} field={`problems.${i}`} /></p>)}
    </>
  );
}

const states = ["running", "sleeping", "file", "blocked", "stopped"] as const;

function label(p: StackProcess): string {
  const state = states.find((s) => s === p.state);
  return [
    p.rank !== null && t("run.rank.n", { n: p.rank }),
    p.worker !== null && it("worker", { n: p.worker }),
    it("process", { pid: p.pid, node: p.node }),
    state ? it(`process.${state}`) : p.state,
    p.file,
    p.worker === null && p.command,
  ].filter(Boolean).join(" · ");
}

/** Formats the threads of a group as Python does, with the most recent call first. */
function trace(g: StackGroup): string {
  const threads = g.threads ?? [];
  return threads.flatMap((thread, i) => {
    const frames = (thread.frames ?? []).map((f) => `File "${f.file}", line ${f.line}, in ${f.function}`);
    return threads.length > 1 ? [`Thread ${thread.name || i + 1}`, ...frames.map((line) => `  ${line}`)] : frames;
  }).join("\n");
}
