import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { Experiment } from "../api.gen";
import { t } from "../i18n/i18n";
import { Dialog } from "../parts/dialog";
import { toast } from "../parts/toast";
import { bulk } from "./change";

interface Request { ids: number[]; action: "patch" | "retry" }

const request = signal<Request | null>(null);

/** Asks for a new time limit for unfinished experiments. */
export function changeTimeLimit(list: readonly Experiment[]): void {
  request.value = { ids: list.map((e) => e.id), action: "patch" };
}

/** Asks for a new time limit, and retries experiments with it. */
export function retryWithTimeLimit(list: readonly Experiment[]): void {
  request.value = { ids: list.map((e) => e.id), action: "retry" };
}

/** The dialog of both actions. The frame renders it once. */
export function TimeLimitDialog() {
  const [busy, setBusy] = useState(false);
  const r = request.value;
  if (!r) return null;
  const close = () => (request.value = null);
  const submit = async (time_limit: string | 0) => {
    if (busy) return;
    setBusy(true);
    const done = await bulk(r.action, r.ids, r.action === "retry" ? { time_limit } : { patch: { time_limit } });
    setBusy(false);
    close(); // also after an error, because the dialog would cover its toast
    if (done?.length) toast(t(r.action === "retry" ? "queue.restored" : "queue.limit.set", { n: done.length }));
  };
  return (
    <Dialog title={t(r.action === "retry" ? "queue.limit.retry" : "queue.limit")} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        void submit(String(new FormData(e.currentTarget).get("limit")).trim());
      }}>
        <label>{t("queue.limit.new")}<input name="limit" required autoFocus autoComplete="off" placeholder="12h" pattern="\s*[0-9.].*" /></label>
        <p class="muted small">{t("queue.limit.help")}</p>
        <div class="ends">
          <button type="button" onClick={() => void submit(0)}>{t("queue.limit.none")}</button>
          <button class="main" aria-busy={busy}>{t(r.action === "retry" ? "queue.retry" : "save")}</button>
        </div>
      </form>
    </Dialog>
  );
}
