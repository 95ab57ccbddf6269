import { media as en } from "./en/media";
import { media as ko } from "./ko/media";
import { lazyLabels } from "./i18n";

/** Like t, for the labels about images, tables and other media of runs. */
export const mt = lazyLabels(en, ko);
