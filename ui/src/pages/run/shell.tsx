import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Added, Detail } from "../../api.gen";
import { change, warn } from "../../actions/change";
import { said, t } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { get, Refused } from "../../lib/http";
import { track } from "../../pending";
import { go } from "../../lib/router";
import { loadStyles } from "../../lib/styles";
import { me, take } from "../../live/live";
import { Act } from "../../parts/act";
import { Command } from "../../parts/copy";
import { Empty } from "../../parts/empty";
import type { Emulator } from "./emulator";

/** The experiment whose shell opens as soon as it runs, because the user has just queued it. */
let awaited = 0;

/** Queues a shell like a run, and goes to its page. */
export async function debug(run: Detail): Promise<void> {
  const added = await change<Added>("POST", `/api/queue/${run.id}/like`, {});
  const shell = added?.experiments?.[0];
  if (!added || !shell) return;
  take([shell]);
  warn(added.warnings);
  awaited = shell.id;
  go(`/runs/${shell.id}?tab=shell`);
}

/** Why the user may not submit, or "" if they may. */
export const mayNotSubmit = (): string => (me.value?.role === "viewer" ? it("viewer") : "");

type State =
  | { is: "closed" | "connecting" | "open" }
  | { is: "exited"; code: number }
  | { is: "failed"; error: unknown };

/**
 * The Shell tab. It stays mounted while it is hidden, so that a shell survives a look at the log.
 * mine says whether the user may enter the run.
 */
export function Shell({ run, rank, mine, hidden }: { run: Detail; rank: number; mine: boolean; hidden: boolean }): JSX.Element {
  const screen = useRef<HTMLDivElement>(null);
  const emulator = useRef<Emulator | null>(null);
  const [state, set] = useState<State>({ is: "closed" });
  const [session, start] = useState<{ rank: number } | null>(null);
  const started = run.attempts?.at(-1)?.state === "started";
  const connected = state.is === "connecting" || state.is === "open";

  useEffect(() => {
    if (!session) return;
    const stop = new AbortController();
    const path = `/api/queue/${run.id}/shell?rank=${session.rank}`;
    const fail = (error: unknown): void => {
      if (!stop.signal.aborted) set({ is: "failed", error });
    };
    // Browsers hide the status of a refused WebSocket, so a plain request asks for the reason.
    const probe = (): Promise<unknown> => get(path, stop.signal);
    set({ is: "connecting" });
    void Promise.all([track("emulator", import("./emulator")), loadStyles("/xterm.css"), probe()]).then(([m]) => {
      if (stop.signal.aborted) return;
      emulator.current = m.connect(screen.current!, {
        path,
        label: it("terminal", { id: run.id }),
        opened: () => set({ is: "open" }),
        ended: (code) => (code === null ? void probe().then(() => fail(null), fail) : set({ is: "exited", code })),
      });
    }).catch(fail);
    return () => {
      stop.abort();
      emulator.current?.dispose();
      emulator.current = null;
    };
  }, [session]);
  useEffect(() => {
    if (!hidden && state.is === "open") emulator.current?.focus();
  }, [hidden, state.is]);
  useEffect(() => {
    if (!started || awaited !== run.id) return;
    awaited = 0;
    start({ rank });
  }, [started]);

  if (!session && !started) return <div class="shell" hidden={hidden}>{!hidden && <NotRunning run={run} />}</div>;
  if (!mine) return <div class="shell" hidden={hidden}>{!hidden && <Empty title={it("notyours", { user: run.user })}><Debug run={run} /></Empty>}</div>;
  const shown = connected && session ? session.rank : rank;
  return (
    <div class="shell" hidden={hidden}>
      {!hidden && (
        <div class="tools">
          {connected
            ? <button type="button" onClick={() => (start(null), set({ is: "closed" }))}>{it("close")}</button>
            : started ? <button type="button" class="main" onClick={() => start({ rank })}>{it("open")}</button> : <Debug run={run} />}
          <p class="space" role="status"><Status state={state} /></p>
          {started && <Command text={`cvlab exec ${run.id}${shown ? ` --rank ${shown}` : ""}`} />}
          {started && <Command text={`ssh ${run.id}${shown ? `-rank${shown}` : ""}.cvlab`} />}
        </div>
      )}
      {session ? <div key="screen" class="screen" lang="en" ref={screen} /> : !hidden && (
        <Empty title={it("title")}>
          <p class="muted">{it("what")}</p>
          <p class="muted">{it("ssh")}</p>
          <Command text="cvlab ssh-config" />
          {run.spec.options.interactive === true && (
            <>
              <p class="muted">{it("attach")}</p>
              <Command text={`cvlab shell ${run.id}`} />
              <Command text={`cvlab forward ${run.id} 8888`} />
            </>
          )}
          <a href="/help/interactive#ssh-and-editors">{t("run.interactive.how")}</a>
        </Empty>
      )}
      {!hidden && session && started && <p class="pane-note muted small">{!!run.like && <>{it("repeat")} <code>eval "$CVLAB_ORIGINAL_COMMAND"</code> · </>}{it(run.spec.options.interactive === true ? "note.interactive" : "note")}</p>}
    </div>
  );
}

function Status({ state }: { state: State }): JSX.Element | null {
  switch (state.is) {
    case "closed": return null;
    case "connecting": return <span class="muted">{it("connecting")}</span>;
    case "open": return <span class="good">{it("connected")}</span>;
    case "exited": return <>{it("exited", { code: state.code })}</>;
  }
  const problem = state.error instanceof Refused ? state.error.problem : null;
  return <span class="warn">{problem ? [said(problem, problem.detail ? "detail" : "title"), said(problem, "hint")].filter(Boolean).join(" · ") : it("lost")}</span>;
}

function NotRunning({ run }: { run: Detail }): JSX.Element {
  if (run.ended_at) return <Empty title={it("ended")}><p class="muted">{it("like.what")}</p><Debug run={run} /><Command text={`cvlab shell --like ${run.id}`} /></Empty>;
  return <Empty title={it(awaited === run.id ? "awaited" : "pending")} />;
}

function Debug({ run }: { run: Detail }): JSX.Element {
  return <Act class="main" off={mayNotSubmit()} title={it("like.what")} run={() => debug(run)}>{it("like")}</Act>;
}
