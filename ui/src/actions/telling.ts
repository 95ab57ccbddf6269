import { t } from "../i18n/i18n";
import { allow, telling } from "../live/tell";
import { toast } from "../parts/toast";

/** Turns this browser's notifications on or off. Where the browser allows none, it says so and leads to the other ways to be told. */
export async function toggleTelling(): Promise<void> {
  const instead = { wrong: true, link: { text: t("tell.other"), href: "/settings/notifications" } };
  if (telling.value) telling.value = false;
  else if (!isSecureContext) return void toast(t("notify.browser.insecure"), instead);
  else if (!(await allow())) return void toast(t("notify.browser.refused"), instead);
  else telling.value = true;
  toast(t(telling.value ? "tell.on" : "tell.off"));
}
