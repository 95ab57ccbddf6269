import "../../base";
import type { ComponentType } from "preact";
import { Head } from "../../app/frame";
import { t, type Text } from "../../i18n/i18n";
import { cluster, me } from "../../live/live";
import { About } from "./about";
import { Limits } from "./limits";
import { People } from "./people";
import { Machines } from "./machines";
import { Notifications } from "./notifications";
import { Scheduling } from "./scheduling";
import { Secrets } from "./secrets";
import { Tokens } from "./tokens";
import { You } from "./you";

interface Section {
  id: string;
  name: Text;
  Part: ComponentType;
  /** The place of the manual that explains it. */
  help: string;
  /** Only administrators may read what it shows. */
  admin?: boolean;
}

const sections: Section[] = [
  { id: "you", name: "settings.you", Part: You, help: "sharing" },
  { id: "secrets", name: "secrets", Part: Secrets, help: "sharing#secrets" },
  { id: "notifications", name: "notify", Part: Notifications, help: "notifications" },
  { id: "machines", name: "settings.machines", Part: Machines, help: "cluster" },
  { id: "people", name: "people", Part: People, help: "sharing" },
  { id: "limits", name: "limits", Part: Limits, help: "sharing#limits" },
  { id: "scheduling", name: "scheduling", Part: Scheduling, help: "scheduling" },
  { id: "tokens", name: "settings.tokens", Part: Tokens, help: "sharing#invite-a-colleague", admin: true },
  { id: "about", name: "settings.about", Part: About, help: "api" },
];

/** Settings: of this browser, and of the cluster as far as it has any. */
export default function Settings({ args: [id = "you"] }: { args: string[] }) {
  const shown = sections.find((s) => s.id === id) ?? sections[0]!;
  const may = !shown.admin || me.value?.role === "admin";
  return (
    <>
      <Head title={t("nav.settings")} help={shown.help} sum={cluster.value?.name}>
        {me.value?.role === "admin" && <a class="button" href="/add-machine">{t("add")}</a>}
      </Head>
      <div class="body settings">
        <nav class="tabs" aria-label={t("nav.settings")}>
          {sections.filter((s) => !s.admin || me.value?.role === "admin").map((s) => <a key={s.id} href={`/settings/${s.id}`} aria-current={s === shown ? "page" : undefined}>{t(s.name)}</a>)}
        </nav>
        {may ? <shown.Part /> : <p class="muted">{t("settings.admins")}</p>}
      </div>
    </>
  );
}
