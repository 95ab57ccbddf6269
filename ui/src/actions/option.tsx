import { useState } from "preact/hooks";
import { t } from "../i18n/i18n";
import { st } from "../i18n/slicing";
import { toast } from "../parts/toast";
import { change } from "./change";

const options = {
  on_resume: { label: "onresume", what: "onresume.what", saved: "onresume.saved", example: "--resume {checkpoint}" },
  environment: { label: "environment", what: "environment.what", saved: "environment.saved", example: "gpu1:~/envs/vision" },
} as const;

/** A form that sets one option of the run or the project at path. */
export function OptionForm({ name, path, value, off, done }: { name: keyof typeof options; path: string; value: string; off?: string; done: () => void }) {
  const { label, what, saved, example } = options[name];
  const [typed, type] = useState<string | null>(null);
  const save = async (e: Event) => {
    e.preventDefault();
    if (typed === null || !(await change("PATCH", path, { [name]: typed.trim() }))) return;
    toast(st(saved));
    done();
  };
  return (
    <form class="row" onSubmit={save}>
      <label class="row" title={off || st(what)}>{st(label)}
        <input type="text" name={name} spellcheck={false} placeholder={example} value={typed ?? value} disabled={!!off} onInput={(e) => type(e.currentTarget.value)} />
      </label>
      {typed !== null && typed !== value && <button type="submit">{t("save")}</button>}
    </form>
  );
}
