import { text, type Chapter, type Page } from "./manual";

/** The text from one heading to the next. */
interface Section { page: Page; id: string; heading: string; body: string }

/** A search result. */
export interface Found { page: Page; heading: string; href: string; excerpt: string }

const mostResults = 30;

function sectionsOf(page: Page): Section[] {
  const all = [{ page, id: "", heading: "", body: "" }];
  for (const node of page.body.slice(1)) {
    if (typeof node !== "string" && /^h\d$/.test(node[0])) all.push({ page, id: node[1].id ?? "", heading: text(node), body: "" });
    else all.at(-1)!.body += text(node);
  }
  return all;
}

/** Lowercases a text and treats hyphens as spaces, so that "out of memory" finds "out-of-memory". It keeps the length. */
const fold = (s: string): string => s.toLowerCase().replace(/[-_\s]/g, " ");

/**
 * Counts the occurrences of a term. A Latin term must begin a word, so that "of" does not match
 * "profile"; Korean compounds have no spaces.
 */
function occurrences(within: string, term: string): number {
  let n = 0;
  for (let at = within.indexOf(term); at >= 0; at = within.indexOf(term, at + term.length)) {
    if (!/^[a-z]/.test(term) || !/[a-z]/.test(within[at - 1] ?? "")) n++;
  }
  return n;
}

/**
 * Returns the sections that contain every word, best first. The score is BM25 over the body, plus a
 * bonus for words in the heading or page title, and a larger one for the whole phrase.
 */
export function find(chapters: readonly Chapter[], query: string): Found[] {
  const words = fold(query.normalize()).split(" ").filter(Boolean);
  if (!words.length) return [];
  const phrase = words.join(" ");
  const all = chapters.flatMap((c) => c.pages).flatMap(sectionsOf).map((section) => {
    // The introduction of a page has the page's title as its heading.
    const [title, heading, body] = [section.page.title, section.heading || section.page.title, section.body].map(fold) as [string, string, string];
    return { section, heading, body, counts: words.map((w) => ({ title: occurrences(title, w), heading: occurrences(heading, w), body: occurrences(body, w) })) };
  });
  const meanLength = all.reduce((sum, s) => sum + s.body.length, 0) / all.length;
  const rarity = words.map((_, i) => Math.log(1 + all.length / (1 + all.filter((s) => s.counts[i]!.body).length)));
  const weight = rarity.reduce((a, b) => a + b, 0);
  return all.filter((s) => s.counts.every((c) => c.title || c.heading || c.body)).map(({ section, heading, body, counts }) => {
    const saturated = (n: number) => n / (n + 0.3 + (0.9 * body.length) / meanLength);
    let score = counts.reduce((sum, c, i) => sum + rarity[i]! * (saturated(c.body) + (c.heading ? 1.5 : 0) + (c.title ? 0.5 : 0)), 0);
    if (occurrences(heading, phrase)) score += weight * (1 + phrase.length / heading.length);
    if (words.length > 1 && occurrences(body, phrase)) score += weight;
    const rarest = [...words.keys()].sort((a, b) => rarity[b]! - rarity[a]!).map((i) => words[i]!);
    return { section, score, at: [phrase, ...rarest].map((term) => body.indexOf(term)).find((at) => at >= 0) ?? 0 };
  }).sort((a, b) => b.score - a.score).slice(0, mostResults).map(({ section: { page, id, heading, body }, at }) => {
    const from = at > 60 ? body.lastIndexOf(" ", at - 60) + 1 : 0;
    const excerpt = `${from ? "…" : ""}${body.slice(from, from + 200)}${body.length > from + 200 ? "…" : ""}`;
    return { page, heading, href: `/help/${page.topic}${id && `#${id}`}`, excerpt };
  });
}
