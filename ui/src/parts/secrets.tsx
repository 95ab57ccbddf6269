import type { JSX } from "preact";
import type { ReceivedSecret } from "../api.gen";
import { t } from "../i18n/i18n";

/** The stored secrets that a run receives, by name and source. */
export function ReceivedSecrets({ list }: { list: readonly ReceivedSecret[] }): JSX.Element {
  return (
    <>
      {list.map((s) => (
        <div key={s.name} data-secret={s.name}>
          <code>{s.name}</code> <span class="muted">{s.source === "project" ? t("received.project", { project: s.project, user: s.by }) : t("received.own")}</span>
        </div>
      ))}
    </>
  );
}
