import { results as en } from "./en/results";
import { results as ko } from "./ko/results";
import { lazyLabels } from "./i18n";

/** Like t, for labels of the charts, logs, file trees and usage that the first load does not need. */
export const rt = lazyLabels(en, ko);
