import { datasets as en } from "./en/datasets";
import { datasets as ko } from "./ko/datasets";
import { fill, language } from "./i18n";

/** Like t, for the labels about datasets. They load with the pages that use them, not with the first. */
export function dt(label: keyof typeof en, values: Record<string, string | number> = {}): string {
  return fill((language.value === "ko" ? ko : en)[label], values);
}
