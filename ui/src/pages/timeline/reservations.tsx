import { useState } from "preact/hooks";
import type { MessageAnswer, Reservation, Reserved, ReserveRequest } from "../../api.gen";
import { change, warn } from "../../actions/change";
import { said, t, type Text } from "../../i18n/i18n";
import { when } from "../../lib/format";
import { devices, me } from "../../live/live";
import { Act } from "../../parts/act";
import { ask, Dialog } from "../../parts/dialog";
import { toast } from "../../parts/toast";

function Runs({ text, ids }: { text: Text; ids: readonly number[] | null }) {
  return ids?.length ? <p class="warn small">{t(text)}{ids.map((id) => <> <a key={id} href={`/runs/${id}`}>#{id}</a></>)}</p> : null;
}

/** The current and upcoming reservations, each with the runs that conflict with it. */
export function Reservations({ list, read }: { list: readonly Reservation[]; read: () => void }) {
  const [adding, open] = useState(false);
  const who = me.value;
  const admin = who?.role === "admin";
  const member = who?.role === "member";
  const end = async (r: Reservation) => {
    const title = t("reserve.end.n", { id: r.id });
    if (!(await ask({ title, text: t("reserve.end.text", { nodes: (r.nodes ?? []).join(", ") }), yes: title, bad: true }))) return;
    const done = await change<MessageAnswer>("DELETE", `/api/reservations/${r.id}`);
    if (done) toast(said(done, "message"));
    read();
  };
  return (
    <section class="box" id="reservations">
      <header><h2>{t("reservations")}</h2><span class="space" /><Act class="main" off={admin || (member && who.urgent) ? "" : t("reserve.off")} run={() => open(true)}>{t("reserve")}</Act></header>
      {!list.length ? <p class="muted">{t("reserve.none")}</p> : (
        <div class="scrolls" tabIndex={0} role="region" aria-label={t("reservations")}>
          <table>
            <thead><tr><th>#</th><th>{t("settings.machines")}</th><th>{t("secrets.for")}</th><th>{t("reserve.from")}</th><th>{t("reserve.to")}</th><th class="more">{t("reserve.by")}</th><th>{t("reserve.note")}</th><th><span class="unseen">{t("reserve.end")}</span></th></tr></thead>
            <tbody>
              {list.map((r) => (
                <tr key={r.id}>
                  <td>{r.id}</td>
                  <td><b>{r.nodes?.join(", ")}</b></td>
                  <td>{r.for || t("reserve.maintenance")}</td>
                  <td>{when(r.from)} {r.active && <span class="tag">{t("timeline.now")}</span>}</td>
                  <td>{when(r.to)}</td>
                  <td class="more">{r.by}</td>
                  <td class="remarks">{r.note}<Runs text="reserve.preempts" ids={r.preempts} /><Runs text="reserve.overlaps" ids={r.overlaps} /></td>
                  <td class="end">{(admin || (member && [r.by, r.for].includes(who.user))) && <Act class="bare" title={t("reserve.end.n", { id: r.id })} run={() => end(r)}>{t("reserve.end")}</Act>}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {adding && <Reserve admin={admin} close={() => open(false)} read={read} />}
    </section>
  );
}

/** Formats a time as the value of a datetime-local field. */
const local = (at: number) => new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

function Reserve({ admin, close, read }: { admin: boolean; close: () => void; read: () => void }) {
  const [maintenance, maintain] = useState(false);
  const [nodes, choose] = useState<readonly string[]>([]);
  const [busy, wait] = useState(false);
  const [opened] = useState(Date.now());
  const submit = async (data: FormData) => {
    const text = (name: string) => String(data.get(name) ?? "").trim();
    const request: ReserveRequest = {
      nodes: [...nodes], from: new Date(text("from")).toISOString(), to: new Date(text("to")).toISOString(), for: text("for"), maintenance, note: text("note"),
    };
    wait(true);
    const made = await change<Reserved>("POST", "/api/reservations", request);
    wait(false);
    if (!made) return;
    close();
    read();
    toast(t("reserve.made", { id: made.id }));
    warn(made.warnings);
  };
  return (
    <Dialog title={t("reserve")} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        if (!busy) void submit(new FormData(e.currentTarget));
      }}>
        <fieldset>
          <legend>{t("settings.machines")}</legend>
          <div class="row machines">
            {(devices.value ?? []).filter((d) => !d.no_exec).map(({ id, name }) => (
              <label key={id} class="check">
                <input type="checkbox" name="node" value={name} required={!nodes.length} checked={nodes.includes(name)}
                  onChange={(e) => choose(e.currentTarget.checked ? [...nodes, name] : nodes.filter((n) => n !== name))} />
                {name}
              </label>
            ))}
          </div>
        </fieldset>
        <label>{t("reserve.from")}<input name="from" type="datetime-local" required max="9999-12-31T00:00" defaultValue={local(opened)} /></label>
        <label>{t("reserve.to")}<input name="to" type="datetime-local" required max="9999-12-31T00:00" defaultValue={local(opened + 2 * 3_600_000)} /></label>
        {admin && <label class="check"><input type="checkbox" name="maintenance" checked={maintenance} onChange={(e) => maintain(e.currentTarget.checked)} />{t("reserve.nobody")}</label>}
        {admin && !maintenance && <label>{t("secrets.for")}<input name="for" required maxLength={200} autoComplete="off" defaultValue={me.value?.user ?? ""} /></label>}
        <label>{t("reserve.note")}<input name="note" maxLength={160} autoComplete="off" /></label>
        <p class="muted small">{t("reserve.zone", { zone: Intl.DateTimeFormat().resolvedOptions().timeZone })}</p>
        <div class="ends"><button class="main" aria-busy={busy}>{t("reserve")}</button></div>
      </form>
    </Dialog>
  );
}
