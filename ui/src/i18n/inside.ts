import { inside as en } from "./en/inside";
import { inside as ko } from "./ko/inside";
import { lazyLabels } from "./i18n";

/** Like t, for the labels about a run's resources, stacks and shell. */
export const it = lazyLabels(en, ko);
