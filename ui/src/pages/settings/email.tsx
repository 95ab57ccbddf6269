import type { JSX } from "preact";
import type { Notifications } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { change } from "../../actions/change";
import { useRead } from "../../live/read";
import { toast } from "../../parts/toast";
import { Loading, withFields } from "./parts";

const fields = [
  { name: "mail_server", label: "notify.server", example: "smtp://USER:PASSWORD@mail.uni.example:587" },
  { name: "mail_from", label: "notify.from", example: "cvlab@uni.example" },
  { name: "address", label: "notify.pages", example: location.origin },
] as const;

/**
 * Email edits the delivery settings for all users. Unchanged fields are not sent, since the mail
 * server's password is never shown.
 */
export function Email(): JSX.Element {
  const { answer, error, again } = useRead<Notifications>("/api/notifications", 0);
  const save = async (typed: Record<string, string>): Promise<void> => {
    const changed = fields.map((f) => [f.name, typed[f.name]!.trim()] as const).filter(([name, value]) => value !== answer!.delivery[name]);
    if (!changed.length || !(await change("PATCH", "/api/notifications/delivery", Object.fromEntries(changed)))) return;
    toast(sp("notify.saved"));
    again();
  };
  return (
    <section class="box">
      <h2>{sp("notify.delivery")}</h2>
      <p class="muted small">{sp("notify.delivery.what")}</p>
      {!answer ? <Loading error={error} /> : (
        <form key={JSON.stringify(answer.delivery)} class="fields" onSubmit={withFields(save)}>
          {fields.map((f) => <label key={f.name}>{sp(f.label)}<input name={f.name} defaultValue={answer.delivery[f.name]} placeholder={f.example} autoComplete="off" /></label>)}
          <div class="ends"><button class="main">{t("save")}</button></div>
        </form>
      )}
    </section>
  );
}
