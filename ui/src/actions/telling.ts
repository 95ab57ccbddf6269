import { t } from "../i18n/i18n";
import { allow, telling } from "../live/tell";
import { toast } from "../parts/toast";

/**
 * Toggles browser notifications. If the browser does not allow them, shows a message that links to
 * the other notification channels.
 */
export async function toggleTelling(): Promise<void> {
  const instead = { wrong: true, link: { text: t("tell.other"), href: "/settings/notifications" } };
  if (telling.value) telling.value = false;
  else if (!isSecureContext) return void toast(t("notify.browser.insecure"), instead);
  else if (!(await allow())) return void toast(t("notify.browser.refused"), instead);
  else telling.value = true;
  toast(t(telling.value ? "tell.on" : "tell.off"));
}
