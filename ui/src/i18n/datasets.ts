import { datasets as en } from "./en/datasets";
import { datasets as ko } from "./ko/datasets";
import { lazyLabels } from "./i18n";

/** Like t, for the labels about datasets. */
export const dt = lazyLabels(en, ko);
