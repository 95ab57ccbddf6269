import { settingsPages as en } from "./en/settingspages";
import { lazyLabels } from "./i18n";
import { settingsPages as ko } from "./ko/settingspages";

/** Like t, for the labels that only the Settings pages use. */
export const sp = lazyLabels(en, ko);

export type Label = keyof typeof en;
