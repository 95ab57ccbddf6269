import { useEffect } from "preact/hooks";
import type { Detail } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { me } from "../../live/live";
import { Refusal } from "../../parts/said";
import { draftOf, tagsOf, wordsOf, type Draft, type Words } from "./draft";

/** The maximum size of notes that the node accepts, in bytes. */
const mostBytes = 2000;

/**
 * The values that the fields show. Tags stay as they were typed, so that a comma does not vanish
 * under the cursor.
 */
function shownOf(draft: Draft, run: Detail): Words {
  const stored = wordsOf(run);
  const last = draft.last.value;
  if (!last) return stored;
  if (run.index < last.index) return last.words;
  return { ...stored, tags: tagsOf(last.words.tags).sort().join() === tagsOf(stored.tags).sort().join() ? last.words.tags : stored.tags };
}

/** Tags and notes, saved automatically as the user types. */
export function Notes({ run }: { run: Detail }) {
  const draft = draftOf(me.value?.user ?? "", run);
  useEffect(() => {
    draft.shown = true;
    void draft.save(); // changes that an earlier visit could not save
    return () => {
      draft.shown = false;
      void draft.save();
    };
  }, [draft]);
  const mine = me.value?.role === "admin" || (me.value?.role === "member" && me.value.user === run.user);
  const stored = shownOf(draft, run);
  const words = draft.edit.value?.typed ?? stored;
  const theirs = draft.theirs.value;
  const error = draft.edit.value && draft.error.value;
  const over = new TextEncoder().encode(words.notes).length - mostBytes;
  const field = { readOnly: !mine, onFocus: () => mine && draft.prepare(), onBlur: () => void draft.save() };
  return (
    <section class="part words">
      <header>
        <h2>{t("tagsandnotes")}</h2>
        <span class="muted small" role="status">{error || theirs !== null ? t("run.notes.notsaved") : draft.edit.value ? t("run.notes.saving") : draft.last.value && t("run.notes.saved")}</span>
      </header>
      <label>{t("run.tags")}<input {...field} value={words.tags} placeholder={mine ? t("run.tags.how") : ""} onInput={(e) => draft.type({ ...words, tags: e.currentTarget.value }, stored)} /></label>
      <label>{t("notes")}<textarea {...field} rows={4} value={words.notes} placeholder={mine ? t("run.notes.how") : ""} onInput={(e) => draft.type({ ...words, notes: e.currentTarget.value }, stored)} /></label>
      {over > 0 ? <p class="bad" role="alert">{t("run.notes.long", { n: over })}</p> : !!error && <p class="bad" role="alert"><Refusal error={error} silent={t("run.notes.retry")} /></p>}
      {theirs !== null && (
        <div class="conflict" role="alert">
          <p class="warn">{t("run.notes.conflict")}</p>
          <pre>{theirs}</pre>
          <p class="row">
            <button type="button" class="main" onClick={() => draft.resolve(`${theirs}\n${words.notes}`.trim())}>{t("run.notes.both")}</button>
            <button type="button" onClick={() => draft.resolve(words.notes)}>{t("run.notes.mine")}</button>
            <button type="button" onClick={() => draft.resolve(theirs)}>{t("run.notes.theirs")}</button>
          </p>
        </div>
      )}
    </section>
  );
}
