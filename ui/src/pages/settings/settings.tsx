import "../../base";
import type { ComponentType } from "preact";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { go } from "../../lib/router";
import { cluster, me } from "../../live/live";
import { Skeleton } from "../../parts/skeleton";
import { About } from "./about";
import { AuditLog } from "./audit";
import { Email } from "./email";
import { Notifications } from "./notifications";
import { Provider } from "./provider";
import { Scheduling } from "./scheduling";
import { Secrets } from "./secrets";
import { Tokens } from "./tokens";
import { Users } from "./users";
import { You } from "./you";

interface Section {
  id: string;
  name: () => string;
  Part: ComponentType;
  /** The place of the manual that explains it. */
  help: string;
  /** Only administrators may read what it shows. */
  admin?: boolean;
}

const personal: Section[] = [
  { id: "you", name: () => sp("settings.you"), Part: You, help: "access" },
  { id: "secrets", name: () => t("secrets"), Part: Secrets, help: "access#secrets" },
  { id: "notifications", name: () => t("notify"), Part: Notifications, help: "notifications" },
];

const lab: Section[] = [
  { id: "users", name: () => t("people"), Part: Users, help: "users#invite-a-user" },
  { id: "scheduling", name: () => t("scheduling"), Part: Scheduling, help: "scheduling" },
  { id: "tokens", name: () => t("settings.tokens"), Part: Tokens, help: "users#tokens", admin: true },
  { id: "signin", name: () => t("settings.signin"), Part: Provider, help: "users#single-sign-on", admin: true },
  { id: "email", name: () => sp("notify.delivery"), Part: Email, help: "users#mail-server-and-links", admin: true },
  { id: "audit", name: () => t("settings.audit"), Part: AuditLog, help: "access#what-others-can-see" },
  { id: "about", name: () => t("settings.about"), Part: About, help: "api" },
];

/** Settings shows the user's own settings and those of the lab. A phone gets a select instead of the links. */
export default function Settings({ args: [id = "you"] }: { args: string[] }) {
  const shown = [...personal, ...lab].find((s) => s.id === id) ?? personal[0]!;
  const allowed = (s: Section): boolean => !s.admin || me.value?.role === "admin";
  const groups = [{ title: sp("settings.personal"), sections: personal }, { title: sp("settings.lab"), sections: lab.filter(allowed) }];
  return (
    <>
      <Head title={t("nav.settings")} help={shown.help} sum={cluster.value?.name} />
      <div class="body sectioned">
        <nav aria-label={t("nav.settings")}>
          {groups.map((g) => (
            <div key={g.title} class="tabs" role="group" aria-label={g.title}>
              <span aria-hidden="true">{g.title}</span>
              {g.sections.map((s) => <a key={s.id} href={`/settings/${s.id}`} aria-current={s === shown ? "page" : undefined}>{s.name()}</a>)}
            </div>
          ))}
          <select aria-label={t("nav.settings")} value={shown.id} onChange={(e) => go(`/settings/${e.currentTarget.value}`)}>
            {groups.map((g) => <optgroup key={g.title} label={g.title}>{g.sections.map((s) => <option key={s.id} value={s.id}>{s.name()}</option>)}</optgroup>)}
          </select>
        </nav>
        <div class="settings">{allowed(shown) ? <shown.Part /> : me.value ? <p class="muted">{t("settings.admins")}</p> : <Skeleton />}</div>
      </div>
    </>
  );
}
