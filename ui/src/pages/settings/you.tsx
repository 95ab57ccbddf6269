import { singleKeys } from "../../lib/keys";
import { theme, type Theme } from "../../app/look";
import { language, setLanguage, t, type Language } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { endDrafts } from "../../lib/drafts";
import { when } from "../../lib/format";
import { me } from "../../live/live";
import { Select } from "../../parts/select";
import { OwnTokens } from "./owntokens";

const themes: Theme[] = ["system", "light", "dark"];

/** Who somebody is here, and how they like these pages. */
export function You() {
  const who = me.value;
  return (
    <>
      <section class="box">
        <h2>{sp("settings.account")}</h2>
        {who && (
          <div class="choice">
            <span><b>{who.user}</b> <span class="tag">{sp(`role.${who.role}` as "role.admin")}</span>{who.expires && <p class="muted small">{sp("settings.until", { time: when(who.expires) })}</p>}</span>
            <form method="post" action="/logout" onSubmit={() => endDrafts()}><button>{sp("settings.signout")}</button></form>
          </div>
        )}
      </section>
      <OwnTokens />
      <section class="box">
        <h2>{sp("settings.browser")}</h2>
        <label class="choice"><span>{sp("settings.language")}</span>
          <Select<Language> value={language.value} onChange={setLanguage} options={[["en", "English"], ["ko", "한국어"]]} />
        </label>
        <label class="choice"><span>{t("look.theme")}</span>
          <Select value={theme.value} onChange={(x) => (theme.value = x)} options={themes.map((x) => [x, t(`look.${x}`)])} />
        </label>
        <label class="choice"><span>{sp("settings.keys")}<p class="muted small">{sp("settings.keys.why")}</p></span>
          <input type="checkbox" checked={singleKeys.value} onChange={(e) => (singleKeys.value = e.currentTarget.checked)} />
        </label>
      </section>
    </>
  );
}
