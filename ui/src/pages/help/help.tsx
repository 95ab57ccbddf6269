import "../../base";
import { signal } from "@preact/signals";
import { h, type ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Head } from "../../app/frame";
import { language, t, type Language } from "../../i18n/i18n";
import { useKeys } from "../../lib/keys";
import { place, setQuery } from "../../lib/router";
import { Copy } from "../../parts/copy";
import { Empty } from "../../parts/empty";
import { find, text, type Chapter, type Node, type Page } from "./manual";

/** The manual in each requested language, or null if it failed to load. */
const manuals = signal<Partial<Record<Language, Chapter[] | null>>>({});

async function load(l: Language): Promise<void> {
  const all = await fetch(`/help/${l}.json`).then((answer) => (answer.ok ? (answer.json() as Promise<Chapter[]>) : null), () => null);
  manuals.value = { ...manuals.peek(), [l]: all };
}

/**
 * Renders page content as elements. Wide tables and code scroll separately, so that the rest fits
 * on a phone.
 */
function draw(node: Node): ComponentChildren {
  if (typeof node === "string") return node;
  const [name, attributes, ...inside] = node;
  const inner = inside.map(draw);
  if (name === "pre") return <div class="code"><pre tabIndex={0}>{inner}</pre><Copy text={text(node).trimEnd()} /></div>;
  if (name === "table") return <div class="wide" tabIndex={0}><table>{inner}</table></div>;
  return h(name, attributes, ...inner);
}

function Article({ page }: { page: Page }) {
  const at = useRef<HTMLElement>(null);
  const heading = decodeURIComponent(place.value.hash.slice(1));
  useEffect(() => {
    if (heading) document.getElementById(heading)?.scrollIntoView();
    else at.current!.parentElement!.scrollTop = 0;
  }, [heading, page]);
  // The page header shows the title.
  return <article ref={at} lang={page.language}>{page.body.slice(1).map(draw)}</article>;
}

function Contents({ chapters, topic }: { chapters: Chapter[]; topic: string | undefined }) {
  return (
    <nav class="contents" aria-label={t("help.contents")}>
      {chapters.map((c) => (
        <section key={c.title}>
          <h2>{c.title}</h2>
          <ul>{c.pages.map((p) => <li key={p.topic}><a href={`/help/${p.topic}`} lang={p.language} aria-current={p.topic === topic ? "page" : undefined}>{p.title}</a></li>)}</ul>
        </section>
      ))}
    </nav>
  );
}

function Found({ chapters, words }: { chapters: Chapter[]; words: string }) {
  const found = find(chapters, words);
  if (!found.length) return <Empty title={t("help.nothing", { words })} />;
  return (
    <ul class="found">
      {found.map((f) => (
        <li key={f.href} lang={f.page.language}>
          <a href={f.href}>{f.page.title}{f.heading && ` › ${f.heading}`}</a>
          <p class="muted">{f.excerpt}</p>
        </li>
      ))}
    </ul>
  );
}

/** The manual: its table of contents, one of its pages, or search results across all pages. */
export default function Help({ args: [topic] }: { args: string[] }) {
  const field = useRef<HTMLInputElement>(null);
  const l = language.value;
  useEffect(() => {
    if (!manuals.peek()[l]) void load(l);
  }, [l]);
  useKeys([{ keys: "/", text: "help.find", run: () => field.current!.focus() }]);
  const chapters = manuals.value[l];
  const page = chapters?.flatMap((c) => c.pages).find((p) => p.topic === topic);
  const words = place.value.searchParams.get("find") ?? "";
  return (
    <>
      <Head title={page?.title ?? t("nav.help")} />
      <div class={`body manual ${page || words ? "reads" : ""}`}>
        <div class="beside">
          <input ref={field} type="search" aria-label={t("help.find")} placeholder={t("help.find")} value={words} onInput={(e) => setQuery({ find: e.currentTarget.value })} />
          {chapters && <Contents chapters={chapters} topic={topic} />}
          <a class="back" href="/help">{t("help.contents")}</a>
        </div>
        {chapters === null && <Empty title={t("help.late")} />}
        {chapters && (words ? <Found chapters={chapters} words={words} /> : page ? <Article page={page} /> : topic && <Empty title={t("page.missing")} />)}
      </div>
    </>
  );
}
