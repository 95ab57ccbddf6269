import type { Scheduling as Answer, SchedulingPatch } from "../../api.gen";
import { change } from "../../actions/change";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { health } from "../../live/health";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { toast } from "../../parts/toast";
import { Loading } from "./parts";
import { ResumeRecords } from "./records";

const orders = ["fair", "shortest", "submitted"] as const;

/** Formats seconds in the syntax that the server parses, such as 1h30m. */
function durationValue(seconds: number): string {
  const units = [[seconds / 86400, "d"], [(seconds % 86400) / 3600, "h"], [(seconds % 3600) / 60, "m"], [seconds % 60, "s"]] as const;
  return units.filter(([n]) => n >= 1).map(([n, unit]) => Math.floor(n) + unit).join("");
}

/**
 * The settings for the queue order, time-slicing, packing and work outside the queue. All users can
 * read them, and administrators can change them.
 */
export function Scheduling() {
  const { answer: x, error, again } = useRead<Answer>("/api/scheduling", 0);
  if (!x) return <section class="box"><Loading error={error} /></section>;
  const off = me.value?.role !== "admin" ? t("scheduling.admins") : health.value.closed;
  const save = async (patch: SchedulingPatch) => {
    if (await change<Answer>("PATCH", "/api/scheduling", patch)) toast(t("scheduling.saved"));
    again();
  };
  return (
    <>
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
          <legend><h2>{st("slicing")}</h2></legend>
          <label>
            <input type="checkbox" name="time_slicing" checked={x.time_slicing} onChange={(e) => void save({ time_slicing: e.currentTarget.checked })} />
            {st("slicing.on")}<span class="muted small">{st("slicing.what")}</span>
          </label>
          <form class="row slice" onSubmit={(e) => {
            e.preventDefault();
            void save({ min_slice: String(new FormData(e.currentTarget).get("min_slice")).trim() });
          }}>
            <label>{st("slicing.slice")}<input key={x.min_slice_s} name="min_slice" required autoComplete="off" aria-describedby="slice-help" defaultValue={durationValue(x.min_slice_s)} /></label>
            <button>{t("save")}</button>
            <span class="muted small" id="slice-help">{st("slicing.slice.what")}</span>
          </form>
        </fieldset>
        <fieldset disabled={!!off}>
          <legend><h2>{t("scheduling.packing")}</h2></legend>
          <label>
            <input type="checkbox" name="packing" checked={x.packing} onChange={(e) => void save({ packing: e.currentTarget.checked })} />
            {t("scheduling.packing.on")}<span class="muted small">{t("scheduling.packing.what")}</span>
          </label>
        </fieldset>
        <fieldset disabled={!!off}>
          <legend><h2>{t("scheduling.outside")}</h2></legend>
          <label>
            <input type="checkbox" name="avoid_outside" checked={x.avoid_outside} onChange={(e) => void save({ avoid_outside: e.currentTarget.checked })} />
            {t("scheduling.outside.on")}<span class="muted small">{t("scheduling.outside.what")}</span>
          </label>
        </fieldset>
        <p class="muted small">{off} <a href="/usage">{t("share")}</a> · <a href="/timeline">{t("reservations")}</a></p>
      </section>
      <ResumeRecords />
    </>
  );
}
