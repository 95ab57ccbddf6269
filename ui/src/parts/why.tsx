import type { Experiment, Explanation } from "../api.gen";
import { t } from "../i18n/i18n";
import { useRead } from "../live/read";
import { Basis, Headline, keptFor, Points, TransferLine } from "./forecast";
import { Dialog } from "./dialog";
import { model } from "./gpus";
import { experiments } from "../live/live";
import { Said } from "./said";

/** How often an open explanation is asked for again, in milliseconds: estimates and cards change where the reason does not. */
const pace = 5000;

/** What holds a GPU, and whose it is. */
function Holder({ id }: { id: number }) {
  const e = experiments.value.get(id);
  return e ? <> · <a href={`/runs/${id}`}>{e.name}</a> · {e.user}</> : null;
}

/** Why an experiment waits, GPU by GPU, and what would start it. It is asked again whenever its reason changes. */
export function Why({ experiment: e, close }: { experiment: Experiment; close: () => void }) {
  const x = useRead<Explanation>(`/api/queue/${e.id}/why`, pace, [e.reason, e.status]).answer;
  return (
    <Dialog kind="side" title={t(e.paused ? "queue.why.paused" : "queue.why.of", { id: e.id })} close={close}>
      {x ? <Headline of={x} /> : <p><Said of={e} field="reason" /></p>}
      {x && (x.summary || x.paused) && <p><Said of={x} field="sentence" /></p>}
      {x?.transfer && <TransferLine of={x.transfer} />}
      {x && <Points of={x} field="waited" />}
      {x && !x.waited?.length && (
        <>
          <p class="muted"><Basis of={x} /></p>
          <p><a href="/timeline">{t("timeline")}</a></p>
          {x.start && <section><h2>{t("queue.why.start")}</h2><p><Said of={x} field="start" /></p><Points of={x} field="hints" /></section>}
          {!!x.blocking?.length && <p>{t("queue.why.behind")} {x.blocking.slice(0, 20).map((id) => <><a key={id} href={`/runs/${id}`}>#{id}</a> </>)}</p>}
          {x.gpus?.length ? (
            <section><h2>{t("queue.why.gpus")}</h2><ul class="reasons">{x.gpus.map((g) => <li key={g.gpu}><b title={model(g.model)}>{g.name}:{g.index}</b><span>{g.kept ? <span class="warn">{keptFor(g.kept)}</span> : <Said of={g} field="sentence" />}{!g.kept && g.experiment !== null && <Holder id={g.experiment} />}</span></li>)}</ul></section>
          ) : (
            <section><h2>{t("queue.why.nodes")}</h2><ul class="reasons">{x.nodes?.map((n) => <li key={n.node}><b>{n.name}</b><span><Said of={n} field="sentence" /></span></li>)}</ul></section>
          )}
        </>
      )}
    </Dialog>
  );
}
