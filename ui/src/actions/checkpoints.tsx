import type { CheckpointFile, DeletedCheckpoints, Experiment } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { bytes, number } from "../lib/format";
import { ask } from "../parts/dialog";
import { toast } from "../parts/toast";
import { change } from "./change";

const path = "/api/queue/delete-checkpoints";

/** Deletes all checkpoints of runs but the best ones, after a question that lists what goes and what stays. */
export async function deleteCheckpoints(list: readonly Experiment[]): Promise<void> {
  const would = await change<DeletedCheckpoints>("POST", path, { ids: list.map((e) => e.id), dry_run: true });
  if (!would) return;
  const numbers = (ids: number[]): string => ids.map((id) => `#${id}`).join(", ");
  const text = [
    t("checkpoints.delete.text", { size: bytes(would.bytes) }),
    would.keep && t("files.delete.keep", { ids: numbers(would.keep) }),
    would.best && t("files.delete.best", { ids: numbers(would.best) }),
    said(would, "message"),
  ].filter(Boolean).join(" ");
  const details = <Listing of={would} />;
  if (!(await ask({ title: t("checkpoints.delete.sure"), text, details, yes: t("checkpoints.delete.yes"), bad: true }))) return;
  const done = await change<DeletedCheckpoints>("POST", path, { ids: would.experiments, listed: would.listed });
  if (done) toast(t("checkpoints.deleted", { n: number(done.experiments!.length), size: bytes(done.bytes) }));
}

function Listing({ of }: { of: DeletedCheckpoints }) {
  const row = (run: number, fate: string, f: CheckpointFile) => (
    <li key={`${run}/${f.path}`}>
      <strong>{fate}</strong> <code>{run}/{f.path}</code> {bytes(f.bytes)} <span class="muted">{said(f, "reason")}</span>
    </li>
  );
  return (
    <ul class="checkpoint-list" tabIndex={0} aria-label={t("checkpoints.list")}>
      {of.runs!.flatMap((run) => [
        ...run.keep!.map((f) => row(run.experiment, t("checkpoints.stays"), f)),
        ...run.delete!.map((f) => row(run.experiment, t("checkpoints.goes"), f)),
      ])}
    </ul>
  );
}
