import { inside as en } from "./en/inside";
import { inside as ko } from "./ko/inside";
import { fill, language } from "./i18n";

/**
 * Like t, for the labels about a run's resources, stacks and shell. They are not part of the first
 * load.
 */
export function it(label: keyof typeof en, values: Record<string, string | number> = {}): string {
  return fill((language.value === "ko" ? ko : en)[label], values);
}
