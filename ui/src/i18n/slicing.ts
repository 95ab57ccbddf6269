import { slicing as en } from "./en/slicing";
import { slicing as ko } from "./ko/slicing";
import { lazyLabels } from "./i18n";

/** Like t, for the labels about time-slicing and fairness that the first load does not need. */
export const st = lazyLabels(en, ko);
