import { useState } from "preact/hooks";
import { t } from "../i18n/i18n";
import { st } from "../i18n/slicing";
import { toast } from "../parts/toast";
import { change } from "./change";

/** A form that sets on_resume of the run or the project at path. */
export function OnResume({ path, value, label, off, done }: { path: string; value: string; label: string; off?: string; done: () => void }) {
  const [typed, type] = useState<string | null>(null);
  const save = async (e: Event) => {
    e.preventDefault();
    if (typed === null || !(await change("PATCH", path, { on_resume: typed }))) return;
    toast(st("onresume.saved"));
    done();
  };
  return (
    <form class="row" onSubmit={save}>
      <label class="row" title={off || st("onresume.what")}>{label}
        <input type="text" name="on_resume" spellcheck={false} placeholder="--resume {checkpoint}" value={typed ?? value} disabled={!!off} onInput={(e) => type(e.currentTarget.value)} />
      </label>
      {typed !== null && typed !== value && <button type="submit">{t("save")}</button>}
    </form>
  );
}
