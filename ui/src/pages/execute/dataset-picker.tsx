import type { JSX } from "preact";
import type { DatasetsAnswer } from "../../api.gen";
import { dt } from "../../i18n/datasets";
import { t } from "../../i18n/i18n";
import { go } from "../../lib/router";
import { useRead } from "../../live/read";
import { MenuButton } from "../../parts/menu";
import { draft, revise } from "./draft";

/** Selects datasets in addition to those in the config. It is hidden while there are none to select. */
export function DatasetPicker(): JSX.Element | null {
  const available = useRead<DatasetsAnswer>("/api/datasets", 0).answer?.datasets ?? [];
  const chosen = draft.value.datasets ?? [];
  // A chosen dataset stays listed after it is removed, so that it can be deselected.
  const refs = [...new Set([...available.map((d) => d.ref), ...chosen])];
  if (!refs.length) return null;
  const toggle = (ref: string): void => revise({ datasets: chosen.includes(ref) ? chosen.filter((x) => x !== ref) : [...chosen, ref] });
  return (
    <label id="execute-datasets">{t("nav.datasets")}
      <MenuButton class={chosen.length ? "chosen" : ""} label={t("nav.datasets")} items={() => [
        ...refs.map((ref) => ({ text: ref, on: chosen.includes(ref), run: () => toggle(ref) })),
        "-", { text: dt("pick.manage"), run: () => go("/datasets") },
      ]}>{chosen.length ? dt("pick.some", { n: chosen.length }) : dt("pick")}</MenuButton>
    </label>
  );
}
