import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Limit, LimitsAnswer, MessageAnswer, User, UsersAnswer } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { change } from "../../actions/change";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Counts } from "../../parts/badge";
import { ask } from "../../parts/dialog";
import { MenuButton, type Item } from "../../parts/menu";
import { Select } from "../../parts/select";
import { toast } from "../../parts/toast";
import { Invite } from "./invite";
import { DiskParts, EditLimits, LimitCells, LimitHeads, whose, type Amount } from "./limitform";
import { Loading, Records, roleName, roles } from "./parts";
import { Removal } from "./removal";
import { Bind, UnixAccount, identityOf, patchUser, userPath } from "./useraccess";

/** The dialog that is open. */
type Task = { kind: "invite"; user?: User } | { kind: "remove" | "account" | "bind"; user: User } | { kind: "limits"; limit?: Limit; focus?: Amount };

/** How often the usage in the table is refreshed, in milliseconds. */
const pace = 15_000;

/**
 * Users lists the users with their roles, usage and limits, followed by the other limits.
 * Administrators manage them in place.
 */
export function Users(): JSX.Element {
  const users = useRead<UsersAnswer>("/api/users", pace);
  const limits = useRead<LimitsAnswer>("/api/limits", pace);
  const [task, open] = useState<Task | null>(null);
  const admin = me.value?.role === "admin";
  const changed = (): void => (users.again(), limits.again());
  const close = (): void => open(null);
  const defaults = limits.answer?.limits?.find((l) => l.everyone);
  const limitOf = (u: User): Limit | undefined => limits.answer?.limits?.find((l) => l.user === u.name) ?? (defaults && !u.removed ? unused(defaults, u) : undefined);
  const list = (users.answer?.users ?? []).toSorted((a, b) => Number(!!a.removed) - Number(!!b.removed));
  // The default, projects, and names that have a limit but no account yet.
  const otherLimits = limits.answer?.limits?.filter((l) => !list.some((u) => u.name === l.user));
  const editor = (limit: Limit | undefined) => (admin && limit ? (focus: Amount) => open({ kind: "limits", limit, focus }) : undefined);

  const unbind = async (user: User): Promise<void> => {
    const text = sp("people.unbind.what", { user: user.name, identity: identityOf(user) });
    if ((await ask({ title: sp("people.unbind"), text, yes: sp("people.unbind"), bad: true })) && (await patchUser(user, { signs_in_as: "" }))) changed();
  };
  const actions = (user: User, limit: Limit | undefined): Item[] => [
    limit && { text: sp("people.limits"), run: () => open({ kind: "limits", limit }) },
    user.name !== me.value?.user && { text: sp("invite.again"), run: () => open({ kind: "invite", user }) },
    "-",
    { text: sp("people.account.set"), run: () => open({ kind: "account", user }) },
    identityOf(user) ? { text: sp("people.unbind"), run: () => unbind(user) } : { text: sp("people.bind.menu"), run: () => open({ kind: "bind", user }) },
    user.blocked && { text: sp("people.unblock"), run: () => patchUser(user, { blocked: false }).then(changed) },
    "-",
    { text: sp(user.removed ? "people.transfer" : "people.remove"), bad: !user.removed, run: () => open({ kind: "remove", user }) },
  ];

  return (
    <section class="box" data-kind="people">
      <header>
        <h2>{t("people")}</h2><span class="space" />
        {admin && <button type="button" onClick={() => open({ kind: "limits" })}>{sp("limits.set")}</button>}
        {admin && <button type="button" class="main" onClick={() => open({ kind: "invite" })}>{sp("invite")}</button>}
      </header>
      <p class="muted small">{sp("limits.what")}</p>
      {!users.answer || !limits.answer ? <Loading error={users.error ?? limits.error} /> : (
        <Records label={t("people")}>
          <thead><tr><th>{t("tokens.who")}</th><th>{t("role")}</th><LimitHeads /><th>{sp("people.runs")}</th>{admin && <th><span class="unseen">{t("table.menu")}</span></th>}</tr></thead>
          <tbody>
            {list.map((u) => {
              const limit = limitOf(u);
              return (
                <tr key={u.name} data-user={u.name}>
                  <td>
                    <a href={`/queue?owner=${encodeURIComponent(u.name)}`}><b>{u.name}</b></a> {u.name === me.value?.user && <span class="tag">{sp("people.you")}</span>}
                    <Details of={u} />
                    <DiskParts of={limit} />
                  </td>
                  <td class="whole"><Role of={u} editable={admin} changed={changed} /></td>
                  <LimitCells of={limit} edit={editor(limit)} />
                  <td class="whole">{u.experiments > 0 && <Counts counts={u.counts} />}</td>
                  {admin && <td class="actions"><MenuButton label={t("table.actions", { row: u.name })} items={() => actions(u, limit)} /></td>}
                </tr>
              );
            })}
            {otherLimits?.map((limit) => (
              <tr key={`${limit.project}/${limit.user}`} data-limit={limit.user || limit.project || "everyone"}>
                <td colSpan={2}>{whose(limit)}<DiskParts of={limit} /></td>
                <LimitCells of={limit} edit={editor(limit)} />
                <td />
                {admin && <td class="actions"><button type="button" class="bare" aria-label={`${sp("limits.change")}: ${whose(limit)}`} onClick={() => open({ kind: "limits", limit })}>{sp("limits.change")}</button></td>}
              </tr>
            ))}
          </tbody>
        </Records>
      )}
      {task?.kind === "invite" && <Invite user={task.user} close={close} changed={changed} />}
      {task?.kind === "limits" && <EditLimits of={task.limit} defaults={defaults} focus={task.focus} close={close} changed={changed} />}
      {task?.kind === "account" && <UnixAccount user={task.user} close={close} changed={changed} />}
      {task?.kind === "bind" && <Bind user={task.user} close={close} changed={changed} />}
      {task?.kind === "remove" && <Removal user={task.user} close={close} changed={changed} />}
    </section>
  );
}

/** Returns the limits of a user who has no usage and no limits of their own. */
function unused(defaults: Limit, user: User): Limit {
  const none = (name: Amount) => ({ ...defaults[name], used: 0 });
  const rights = user.role === "admin" && { high: true, urgent: true };
  return { ...defaults, ...rights, everyone: false, user: user.name, set: [], gpus: none("gpus"), waiting: none("waiting"), disk: none("disk") };
}

/** Describes a user's access. It is empty for the usual case: access that does not expire. */
function statusOf(u: User): string {
  const time = u.expires ? when(u.expires) : "";
  if (!u.status || (u.status === "active" && !time)) return "";
  return u.status === "invited" && time ? sp("people.status.invited.until", { time }) : sp(`people.status.${u.status}` as "people.status.active", { time });
}

/** Describes the account that a user's experiments run as, unless it is the obvious one. */
function accountOf(u: User): string {
  const as = u.runs_as;
  if (as?.missing) return sp("people.account.missing", { machine: as.machine, account: as.name });
  if (u.account) return sp("people.account.as", { account: u.account });
  return (as ? !as.name : u.only_user_id) && !u.machines?.length && !u.removed ? sp("people.account.uid") : "";
}

/** Details is the line below a user's name. */
function Details({ of: u }: { of: User }): JSX.Element | null {
  const notes = [
    statusOf(u),
    u.machines?.length ? sp("people.node", { machines: u.machines.join(", ") }) : "",
    u.blocked ? sp("people.blocked") : u.signs_in_as || (u.subject && sp("people.sso")),
    accountOf(u),
  ].filter(Boolean);
  const warn = u.status === "expired" || u.runs_as?.missing;
  return notes.length ? <p class={`small ${warn ? "warn" : "muted"}`} title={u.subject && `${u.subject} · ${u.issuer}`}>{notes.join(" · ")}</p> : null;
}

/** Role shows a user's role, as a select if an administrator can change it. */
function Role({ of: u, editable, changed }: { of: User; editable: boolean; changed: () => void }): JSX.Element | null {
  const role = u.assigned_role || u.role;
  if (u.removed || u.status === "no_access") return null;
  if (!editable || u.machines?.length) return <span class="fixed-role">{role ? roleName(role) : sp("people.role.rules")}</span>;
  const choose = async (next: string): Promise<void> => {
    const own = u.name === me.value?.user;
    const warning = own ? sp("people.role.own") : next === "admin" ? sp("people.role.admin", { user: u.name }) : "";
    if (!warning || (await ask({ title: sp("people.role.change"), text: warning, yes: sp("people.role.change"), bad: own }))) {
      const done = await change<MessageAnswer>("PATCH", userPath(u), { role: next });
      if (done && own) return location.reload(); // every page depends on the role
      if (done) toast(said(done, "message"), { lasts: 8 });
    }
    changed(); // also resets the select after a refusal
  };
  const options = [...(role ? [] : [["", sp("people.role.rules")] as const]), ...roles.map((r) => [r, roleName(r)] as const)];
  return <Select<string> label={sp("people.role.of", { user: u.name })} value={role} options={options} onChange={(next) => void choose(next)} />;
}
