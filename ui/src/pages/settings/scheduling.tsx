import type { Scheduling as Answer, SchedulingPatch } from "../../api.gen";
import { change } from "../../actions/change";
import { t } from "../../i18n/i18n";
import { health } from "../../live/health";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Refusal } from "../../parts/said";
import { toast } from "../../parts/toast";

const orders = ["fair", "shortest", "submitted"] as const;

/**
 * The queue order and packing settings. All users can read them, and administrators can change
 * them.
 */
export function Scheduling() {
  const { answer: x, error, again } = useRead<Answer>("/api/scheduling", 0);
  if (!x) return error ? <p class="muted"><Refusal error={error} silent={t("charts.silent")} /></p> : <div aria-busy="true" />;
  const off = !x.available ? t("scheduling.upgrade") : me.value?.role !== "admin" ? t("scheduling.admins") : health.value.closed;
  const save = async (patch: SchedulingPatch) => {
    if (await change<Answer>("PATCH", "/api/scheduling", patch)) toast(t("scheduling.saved"));
    again();
  };
  return (
    <section class="box scheduling">
      <fieldset disabled={!!off}>
        <legend><h2>{t("scheduling.order")}</h2></legend>
        {orders.map((order) => (
          <label key={order}>
            <input type="radio" name="order" value={order} checked={x.order === order} onChange={() => void save({ order })} />
            {t(`scheduling.${order}`)}<span class="muted small">{t(`scheduling.${order}.what`)}</span>
          </label>
        ))}
      </fieldset>
      <fieldset disabled={!!off}>
        <legend><h2>{t("scheduling.packing")}</h2></legend>
        <label>
          <input type="checkbox" name="packing" checked={x.packing} onChange={(e) => void save({ packing: e.currentTarget.checked })} />
          {t("scheduling.packing.on")}<span class="muted small">{t("scheduling.packing.what")}</span>
        </label>
      </fieldset>
      <p class="muted small">{off} <a href="/usage">{t("share")}</a> · <a href="/timeline">{t("reservations")}</a></p>
    </section>
  );
}
