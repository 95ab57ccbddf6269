import "../../base";
import { signal } from "@preact/signals";
import { h, type ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { Head } from "../../app/frame";
import { language, t, type Language } from "../../i18n/i18n";
import { useKeys } from "../../lib/keys";
import { medium } from "../../lib/media";
import { track } from "../../pending";
import { place, setQuery } from "../../lib/router";
import { Empty } from "../../parts/empty";
import { Skeleton } from "../../parts/skeleton";
import { Code } from "./code";
import { text, type Chapter, type Node, type Page } from "./manual";
import { find } from "./search";

/** The manual in each requested language, or null if it failed to load. */
const manuals = signal<Partial<Record<Language, Chapter[] | null>>>({});

async function load(l: Language): Promise<void> {
  const all = await track("manual", fetch(`/help/${l}.json`).then((answer) => (answer.ok ? (answer.json() as Promise<Chapter[]>) : null), () => null));
  manuals.value = { ...manuals.peek(), [l]: all };
}

/**
 * Renders page content as elements. Wide tables and code scroll separately, so that the rest fits
 * on a phone.
 */
function draw(node: Node): ComponentChildren {
  if (typeof node === "string") return node;
  const [name, attributes, ...inside] = node;
  if (name === "pre") return <Code source={text(node).trimEnd()} language={Array.isArray(inside[0]) ? inside[0][1]["class"]?.replace("language-", "") ?? "" : ""} />;
  const inner = inside.map(draw);
  if (name === "table") return <div class="wide" tabIndex={0}><table>{inner}</table></div>;
  return h(name, attributes, ...inner);
}

/** The headings of a page. It marks the section that is at the top of the window. */
function Outline({ page }: { page: Page }) {
  const headings = useMemo(() => page.body.flatMap((node) => (typeof node !== "string" && /^h[23]$/.test(node[0]) ? [{ level: node[0], id: node[1].id ?? "", title: text(node) }] : [])), [page]);
  const [current, setCurrent] = useState("");
  useEffect(() => {
    const body = document.querySelector(".body.manual")!;
    const follow = () => {
      const top = body.getBoundingClientRect().top + 48;
      setCurrent(headings.findLast(({ id }) => (document.getElementById(id)?.getBoundingClientRect().top ?? Infinity) <= top)?.id ?? "");
    };
    follow();
    body.addEventListener("scroll", follow, { passive: true });
    return () => body.removeEventListener("scroll", follow);
  }, [headings]);
  if (headings.length < 2) return null;
  // A wide window shows the list beside the text, and a narrow one folds it above the text.
  return (
    <nav class="outline" aria-label={t("help.outline")}>
      <details open={!medium.value}>
        <summary>{t("help.outline")}</summary>
        <ul lang={page.language}>
          {headings.map(({ level, id, title }) => <li key={id} class={level}><a href={`#${id}`} aria-current={id === current ? "location" : undefined}>{title}</a></li>)}
        </ul>
      </details>
    </nav>
  );
}

function Article({ page }: { page: Page }) {
  const heading = decodeURIComponent(place.value.hash.slice(1));
  useEffect(() => {
    if (heading) document.getElementById(heading)?.scrollIntoView();
    else document.querySelector(".body.manual")!.scrollTop = 0;
  }, [heading, page]);
  // The page header shows the title.
  const content = useMemo(() => page.body.slice(1).map(draw), [page]);
  return <div class="reading"><Outline page={page} /><article lang={page.language}>{content}</article></div>;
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
  const pages = chapters?.flatMap((c) => c.pages) ?? [];
  const page = pages.find((p) => p.topic === topic);
  const words = place.value.searchParams.get("find") ?? "";
  return (
    <>
      <Head title={page?.title ?? t("nav.help")} />
      <div class={`body manual ${topic || words ? "reads" : ""}`}>
        <div class="beside">
          <input ref={field} type="search" aria-label={t("help.find")} placeholder={t("help.find")} value={words} onInput={(e) => setQuery({ find: e.currentTarget.value })} />
          {chapters && <Contents chapters={chapters} topic={topic} />}
          <a class="back" href="/help">{t("help.contents")}</a>
        </div>
        {chapters === undefined && <Skeleton rows={9} />}
        {chapters === null && <Empty title={t("help.late")} />}
        {chapters && (words ? <Found chapters={chapters} words={words} /> : page ? <Article page={page} /> : topic && <Empty title={t("page.missing")} />)}
      </div>
    </>
  );
}
