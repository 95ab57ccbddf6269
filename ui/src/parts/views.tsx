import { useMemo, useState } from "preact/hooks";
import type { SavedView, SavedViewsAnswer } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { Refused, send } from "../lib/http";
import { kept } from "../lib/keep";
import { go, place } from "../lib/router";
import { me } from "../live/live";
import { useRead } from "../live/read";
import { Dialog } from "./dialog";
import { MenuButton } from "./menu";
import { Refusal } from "./said";
import { toast, wrong } from "./toast";

/** What a page showed, under a name that somebody gave it. One that is saved for the lab has lab; the others are kept in this browser. */
interface View { name: string; query: string; by?: string; lab?: SavedView }

const why = (e: unknown) => (e instanceof Refused ? said(e.problem, "detail") : t("act.silent"));

/** The saved views of one list: a person's own, and the lab's. query is that of the view now shown. */
export function Views({ of, query }: { of: string; query: string }) {
  const local = useMemo(() => kept<readonly View[]>(`views ${of}`, []), [of]);
  const { answer, again } = useRead<SavedViewsAnswer>("/api/views", 30_000);
  const [naming, ask] = useState<{ old?: View; error?: unknown } | null>(null);
  const page = place.value.pathname;
  const by = me.value?.user ?? "";
  const member = me.value?.role !== "viewer";
  const own = local.value.filter((v) => (v.by ?? by) === by);
  const lab = (answer?.views ?? []).flatMap((v): View[] => {
    const at = new URL(v.address, location.href);
    return decodeURIComponent(at.pathname) === decodeURIComponent(page) ? [{ name: v.name, query: at.search, lab: v }] : [];
  });
  const sorted = (text: string) => `${[...new URLSearchParams(text)].sort()}`;
  const matching = [...own, ...lab].filter((v) => [query, place.value.search].some((now) => sorted(now) === sorted(v.query)));
  const editable = matching.filter((v) => !v.lab || v.lab.may_edit);

  const saveForLab = ({ name, query, lab: old }: View) =>
    (old ? send("PATCH", `/api/views/${old.id}`, { name, revision: old.revision }) : send("POST", "/api/views", { name, address: page + query })).finally(again);
  const drop = (view: View) => (local.value = local.value.filter((v) => v !== view));
  const share = (view: View) => saveForLab(view).then(() => (drop(view), toast(t("views.shared", { name: view.name }))), (e) => wrong(why(e)));
  const forget = async (view: View) => {
    const before = local.value;
    try {
      await (view.lab ? send("DELETE", `/api/views/${view.lab.id}`).finally(again) : drop(view));
    } catch (e) {
      return wrong(why(e));
    }
    toast(t("views.forgotten", { name: view.name }), { undo: () => (view.lab ? share({ name: view.name, query: view.query }) : (local.value = before)) });
  };
  const save = (name: string, forLab: boolean) => {
    const old = naming?.old;
    if (forLab || old?.lab) return saveForLab({ query, ...old, name }).then(() => ask(null), (e) => ask({ ...naming, error: e }));
    const view = { name, query: old?.query ?? query, by };
    const rest = local.value.filter((v) => v === old || !own.includes(v) || v.name !== name); // a name that was taken is given anew
    local.value = old ? rest.map((v) => (v === old ? view : v)) : [...rest, view];
    return ask(null);
  };
  const label = (v: View) => (v.lab ? t("views.of", { name: v.name, user: v.lab.author }) : v.name);
  const group = (list: View[]) => [...list.map((v) => ({ text: label(v), on: matching.includes(v), run: () => go(page + v.query) })), list.length > 0 && ("-" as const)];
  return (
    <>
      <MenuButton label={t("views")} items={() => [
        ...group(own),
        ...group(lab),
        editable.length === 0 && { text: t("views.keep"), run: () => ask({}) },
        ...editable.flatMap((v) => [
          !v.lab && member && { text: t("views.share", { name: v.name }), run: () => share(v) },
          { text: t("views.rename", { name: label(v) }), run: () => ask({ old: v }) },
          { text: t("views.forget", { name: label(v) }), run: () => forget(v) },
        ]),
      ]}><span class="clip viewname">{matching[0]?.name ?? t("views")}</span></MenuButton>
      {naming && (
        <Dialog title={naming.old ? t("views.rename", { name: naming.old.name }) : t("views.keep")} close={() => ask(null)}>
          <form class="fields" onSubmit={(e) => {
            e.preventDefault();
            const form = new FormData(e.currentTarget);
            const name = (form.get("name") as string).trim();
            if (name) void save(name, form.get("for") === "lab");
          }}>
            <label>{t("views.name")}<input name="name" required maxLength={60} defaultValue={naming.old?.name ?? ""} autoFocus /></label>
            {!naming.old && member ? (
              <fieldset>
                <legend>{t("views.for")}</legend>
                <label class="check"><input type="radio" name="for" value="me" defaultChecked />{t("views.mine")}</label>
                <label class="check"><input type="radio" name="for" value="lab" />{t("views.lab")}</label>
              </fieldset>
            ) : !naming.old?.lab && <p class="muted small">{t("views.where")}</p>}
            {!!naming.error && <p class="bad" role="alert"><Refusal error={naming.error} silent={t("act.silent")} /></p>}
            <div class="ends"><button class="main">{t("save")}</button></div>
          </form>
        </Dialog>
      )}
    </>
  );
}
