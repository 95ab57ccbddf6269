import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Handover, MachineStorage, MessageAnswer } from "../../api.gen";
import { change } from "../../actions/change";
import { said, t } from "../../i18n/i18n";
import { st } from "../../i18n/storage";
import { bytes, number } from "../../lib/format";
import { devices } from "../../live/live";
import { Act } from "../../parts/act";
import { Dialog } from "../../parts/dialog";
import { Bar } from "../../parts/spark";
import { toast } from "../../parts/toast";
import { Risk } from "./risk";

/** The interval between requests for the progress of a handover, in milliseconds. */
const pace = 500;

/** Removal hands over what only a machine has and removes it, or shows what would be lost. */
export function Removal({ machine: m, close }: { machine: MachineStorage; close: () => void }): JSX.Element {
  const [progress, show] = useState<Handover | undefined>();
  const at = `/api/devices/${encodeURIComponent(m.node_id)}`;
  const dead = !m.disk && devices.value?.find((d) => d.id === m.node_id)?.state !== "active";
  const remove = async (query: string): Promise<void> => {
    const done = await change<MessageAnswer>("DELETE", at + query);
    if (!done) return show(undefined);
    const lost = done.lost && st("removed.lost", { what: said(done.lost, "summary") });
    const single = done.single_copy && st("removed.single", { what: said(done.single_copy, "summary") });
    toast([said(done, "message"), lost, single].filter(Boolean).join(" · "), { lasts: lost || single ? 60 : 8 });
    close();
  };
  const handOver = async (): Promise<void> => {
    const next = await change<Handover>("POST", `${at}/handover`);
    if (next?.state === "unavailable") return show(undefined); // the loss was not accepted
    show(next);
  };
  const working = !!progress && progress.state !== "stuck";
  useEffect(() => {
    if (!working) return;
    const timer = setTimeout(() => void (progress.state === "done" && progress.open === 0 ? remove("") : handOver()), pace);
    return () => clearTimeout(timer);
  }, [progress]);
  const left = progress?.left ?? m.at_risk;
  return (
    <Dialog title={st("remove", { node: m.node })} close={close}>
      <p>{st(dead ? "remove.dead" : "remove.alive")}</p>
      <Risk of={left} />
      {m.uncopied && <p class="at-risk warn">{said(m, "uncopied")}</p>}
      <div role="status">
        {working && <p><Bar share={progress.total ? progress.done / progress.total : 1} high={2} /> {st("remove.copying", { done: bytes(progress.done), total: bytes(progress.total) })}</p>}
        {working && progress.open > 0 && <p>{st("remove.waiting", { n: number(progress.open) })}</p>}
        {progress?.state === "stuck" && <p class="bad">{st("remove.stuck")}</p>}
      </div>
      <div class="ends">
        <button type="button" onClick={close}>{t("no")}</button>
        {left.summary && !dead && <Act class="bad" run={() => remove("?accept_loss=true")}>{st("remove.lose")}</Act>}
        {dead && <Act class="bad" run={() => remove("?off=true")}>{st(left.summary ? "remove.lose" : "remove.yes")}</Act>}
        {!dead && !working && <Act class="main" run={m.disk ? handOver : () => remove("")}>{st("remove.yes")}</Act>}
      </div>
    </Dialog>
  );
}
