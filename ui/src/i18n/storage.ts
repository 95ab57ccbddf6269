import { storage as en } from "./en/storage";
import { storage as ko } from "./ko/storage";
import { lazyLabels } from "./i18n";

/** Like t, for the labels about storage. */
export const st = lazyLabels(en, ko);
