import type { Spec } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { devices } from "../live/live";

/** The number of GPUs that a run gets if it asks for no number. */
export const defaultGPUs = (): number => (devices.value?.every((d) => !d.gpus?.length) ? 0 : 1);

export const gpuCount = (n: number): string => (n === 0 ? t("execute.cpu") : t("execute.gpus", { n }));

/** Describes the GPUs that a spec asks for. */
export function requestedGPUs(spec: Spec): string {
  if (spec.device === "auto") return gpuCount(defaultGPUs());
  return spec.device === "cpu" ? gpuCount(0) : said(spec, "device");
}
