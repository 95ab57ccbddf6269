import "./base";
import { render, type ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { FinderProps } from "./app/finder";
import { Frame, Head, type Page } from "./app/frame";
import { listenKeys } from "./lib/keys";
import { dress } from "./app/look";
import { loadLanguage, t } from "./i18n/i18n";
import { tick } from "./lib/format";
import { track } from "./pending";
import { listen, place } from "./lib/router";
import { loadStyles } from "./lib/styles";
import { connect } from "./live/live";
import { tell } from "./live/tell";
import { Empty } from "./parts/empty";
import { wrong } from "./parts/toast";
import { pages } from "./pages";

function Missing() {
  return <><Head title={t("page.missing")} /><Empty title={t("page.missing")}><a href="/">{t("page.start")}</a></Empty></>;
}

const finder = () => track("finder", import("./pages/finder/results")).then(({ default: Results }) => (props: FinderProps) => <Results {...props} pages={pages} />);

/** Loads a page's code and styles. */
const load = (page: Page) => Promise.all([track("page", page.load()), page.first || loadStyles("/pages.css")]).then(([module]) => module);

/** Shows the page of the address. The one before stays until the next is there, so nothing is ever blank. */
function App() {
  const path = place.value.pathname;
  const [shown, show] = useState<{ Page: ComponentType<{ args: string[] }>; args: string[]; path: string }>();
  useEffect(() => {
    let current = true;
    const page = pages.find((p) => p.path.test(path));
    if (!page) return show({ Page: Missing, args: [], path });
    load(page).then((m) => {
      if (current) show({ Page: m.default, args: page.path.exec(path)!.slice(1).map((arg) => arg && decodeURIComponent(arg)), path });
    }, () => {
      if (current) wrong(t("page.late"));
    });
    return () => void (current = false);
  }, [path]);
  return <Frame pages={pages} finder={finder}>{shown && <shown.Page key={shown.path} args={shown.args} />}</Frame>;
}

dress();
tick();
listen();
listenKeys();
tell();
connect();
const opened = pages.find((p) => p.path.test(location.pathname));
if (opened) load(opened).catch(() => {}); // beside the texts, not after them; App tells of a failure
const root = document.getElementById("app")!;
loadLanguage().then(() => render(<App />, root), () => {
  root.textContent = "The page could not be loaded. Reload it. · 페이지를 불러오지 못했습니다. 새로 고침하세요.";
});
