import { executePage as en } from "./en/execute-page";
import { executePage as ko } from "./ko/execute-page";
import { lazyLabels } from "./i18n";

/** Like t, for the labels that only the Execute page uses. */
export const et = lazyLabels(en, ko);
