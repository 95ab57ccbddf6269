import type { Experiment, Explanation, GPUReason } from "../api.gen";
import { t } from "../i18n/i18n";
import { useRead } from "../live/read";
import { Basis, Headline, keptFor, Points, TransferLine } from "./forecast";
import { Dialog } from "./dialog";
import { model } from "./gpus";
import { experiments } from "../live/live";
import { Said } from "./said";
import { Skeleton } from "./skeleton";
import { shownName } from "../lib/label";

/** How often an open explanation is asked for again, in milliseconds: estimates and cards change where the reason does not. */
const pace = 5000;

/** What holds a GPU, and whose it is. */
function Holder({ id }: { id: number }) {
  const e = experiments.value.get(id);
  return e ? <> · <a href={`/runs/${id}`}>{shownName(e)}</a> · {e.user}</> : null;
}

/** Joins adjacent GPUs of a machine that are in the same state. */
function alike(gpus: readonly GPUReason[]): { g: GPUReason; last: number }[] {
  const state = (g: GPUReason) => JSON.stringify([g.name, g.sentence, g.experiment, g.kept]);
  const groups: { g: GPUReason; last: number }[] = [];
  for (const g of gpus) {
    const open = groups.at(-1);
    if (open && open.last + 1 === g.index && state(open.g) === state(g)) open.last = g.index;
    else groups.push({ g, last: g.index });
  }
  return groups;
}

/** The state of each GPU, or of each machine for a CPU run. */
function Places({ of: x }: { of: Explanation }) {
  return (
    <section>
      <h2>{t(x.gpus?.length ? "queue.why.gpus" : "queue.why.nodes")}</h2>
      <ul class="reasons">
        {x.gpus?.length ? alike(x.gpus).map(({ g, last }) => (
          <li key={g.gpu}>
            <b title={model(g.model)}>{g.name}:{g.index}{last > g.index && `–${last}`}</b>
            <span>{g.kept ? <span class="warn">{keptFor(g.kept)}</span> : <Said of={g} field="sentence" />}{!g.kept && g.experiment !== null && <Holder id={g.experiment} />}</span>
          </li>
        )) : x.nodes?.map((n) => <li key={n.node}><b>{n.name}</b><span><Said of={n} field="sentence" /></span></li>)}
      </ul>
    </section>
  );
}

/**
 * Why an experiment waits: the cause and the expected start, what would start it, and the state of
 * each GPU. The scheduler's full sentence repeats these, so it is folded away.
 */
export function Why({ experiment: e, close }: { experiment: Experiment; close: () => void }) {
  const { answer: x, error } = useRead<Explanation>(`/api/queue/${e.id}/why`, pace, [e.reason, e.status]);
  const waits = x && !x.waited?.length;
  return (
    <Dialog kind="side" title={t(e.paused ? "queue.why.paused" : "queue.why.of", { id: e.id })} close={close}>
      {!x && (error ? <p><Said of={e} field="reason" /></p> : <Skeleton rows={6} />)}
      {x && (
        <div class="why-head">
          <Headline of={x} />
          {waits && <p class="muted"><Basis of={x} />{(x.estimate?.basis || x.no_estimate) && " · "}<a href="/timeline">{t("timeline")}</a></p>}
        </div>
      )}
      {x?.transfer && <TransferLine of={x.transfer} />}
      {x && <Points of={x} field="waited" />}
      {waits && x.start && <section><h2>{t("queue.why.start")}</h2><p><Said of={x} field="start" /></p><Points of={x} field="hints" /></section>}
      {waits && !!(x.gpus?.length || x.nodes?.length) && <Places of={x} />}
      {x && (x.summary || x.paused || !!x.blocking?.length) && (
        <details open={!x.summary}>
          <summary>{t("queue.why.details")}</summary>
          {(x.summary || x.paused) && <p><Said of={x} field="sentence" /></p>}
          {waits && !!x.blocking?.length && <p>{t("queue.why.behind")} {x.blocking.slice(0, 20).map((id) => <><a key={id} href={`/runs/${id}`}>#{id}</a> </>)}</p>}
        </details>
      )}
    </Dialog>
  );
}
