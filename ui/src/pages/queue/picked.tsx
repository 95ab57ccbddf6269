import type { Experiment } from "../../api.gen";
import { cancel, compare, places, priorities, prioritize, reserved, retry, retryWord } from "../../actions/experiments";
import { movable, moveToProject } from "../../actions/organize";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { Act } from "../../parts/act";
import { showMenu } from "../../parts/menu";

/** The bar shown below the list while experiments are selected. */
export function Picked({ list, close }: { list: readonly Experiment[]; close: () => void }) {
  const open = list.filter((e) => !e.ended_at);
  const again = list.filter((e) => e.status === "failed" || e.status === "cancelled");
  const finished = movable(list).filter((e) => !e.hidden);
  const moves = places(list);
  return (
    <div class="picked foot">
      <b>{t("queue.selected", { n: number(list.length) })}</b>
      {open.length > 0 && <button type="button" aria-haspopup="menu" onClick={(e) => showMenu(e.currentTarget, priorities.map((p) => ({ text: t(`queue.priority.${p}`), off: reserved(p), run: () => prioritize(open, p) })))}>{t("queue.priority")}</button>}
      {moves.some(Boolean) && <button type="button" aria-haspopup="menu" onClick={(e) => showMenu(e.currentTarget, moves)}>{t("queue.move")}</button>}
      {open.length > 0 && <Act run={() => cancel(open)}>{t("cancel")}</Act>}
      {again.length > 0 && <Act run={() => retry(again)}>{retryWord(again)}</Act>}
      {list.length === 1 && !list[0]!.hidden && <a class="button" href={`/execute?from=${list[0]!.id}`}>{t("queue.clone")}</a>}
      {finished.length > 0 && <button type="button" onClick={() => moveToProject(finished)}>{t("organize.move")}…</button>}
      {list.length > 1 && <button type="button" aria-keyshortcuts="v" title="v" onClick={() => void compare(list)}>{t("compare")}</button>}
      <span class="space" />
      <button type="button" class="bare" onClick={close}>{t("close")}</button>
    </div>
  );
}
