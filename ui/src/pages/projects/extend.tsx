import { useState } from "preact/hooks";
import { change, warn } from "../../actions/change";
import type { Added, ExtendRequest, Search } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { health } from "../../live/health";
import { Act } from "../../parts/act";
import { Dialog } from "../../parts/dialog";
import { toast } from "../../parts/toast";

/** A dialog that adds trials to a search. added is called after it succeeds. */
function Extend({ of: s, close, added }: { of: Search; close: () => void; added: () => void }) {
  const [busy, setBusy] = useState(false);
  const submit = async (data: FormData): Promise<void> => {
    const request: ExtendRequest = { trials: Number(data.get("trials")) };
    setBusy(true);
    const response = await change<Added>("POST", `/api/queue/${s.sweep}/extend`, request);
    setBusy(false);
    if (!response) return;
    close();
    added();
    toast(t("trials.extend.done", { n: request.trials, id: s.sweep }));
    warn(response.warnings);
  };
  return (
    <Dialog title={t("trials.extend")} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        if (!busy) void submit(new FormData(e.currentTarget));
      }}>
        <p class="muted">{t("trials.extend.about")}</p>
        <label>{t("trials.extend.count")}<input name="trials" type="number" required min={1} step={1} defaultValue={String(Math.min(s.trials, 10))} /></label>
        <div class="ends"><button class="main" aria-busy={busy}>{t("trials.extend.submit")}</button></div>
      </form>
    </Dialog>
  );
}

/** A button that adds trials to a search. */
export function AddTrials({ of, changed }: { of: Search; changed: () => void }) {
  const [extending, setExtending] = useState(false);
  return (
    <>
      <Act class="search-extend" off={health.value.closed} run={() => setExtending(true)}>{t("trials.extend")}</Act>
      {extending && <Extend of={of} close={() => setExtending(false)} added={changed} />}
    </>
  );
}
