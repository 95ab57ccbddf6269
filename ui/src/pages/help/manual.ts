import type { Language } from "../../i18n/i18n";

// The manual in the format that ui/docs serves.

/** A text node, or an element with its name, attributes and children. */
export type Node = string | [name: string, attributes: Record<string, string>, ...inside: Node[]];

export interface Page { topic: string; title: string; language: Language; body: Node[] }

export interface Chapter { title: string; pages: Page[] }

/** The plain text of a node. */
export function text(node: Node): string {
  return typeof node === "string" ? node : (node.slice(2) as Node[]).map(text).join(/^(tr|li|p)$/.test(node[0]) ? " " : "");
}

interface Found { page: Page; heading: string; href: string; excerpt: string }

/**
 * The sections that contain all words, where a section runs from one heading to the next. Those
 * with a word in their heading come first.
 */
export function find(chapters: readonly Chapter[], words: string): Found[] {
  const wanted = words.toLowerCase().split(/\s+/).filter(Boolean);
  const named: Found[] = [];
  const others: Found[] = [];
  for (const page of chapters.flatMap((c) => c.pages)) {
    for (const part of parts(page)) {
      const head = `${page.title} ${part.heading}`.toLowerCase();
      const body = part.body.toLowerCase();
      if (!wanted.every((w) => head.includes(w) || body.includes(w))) continue;
      const from = Math.max(0, body.indexOf(wanted.find((w) => body.includes(w)) ?? "") - 60);
      const excerpt = `${from ? "…" : ""}${part.body.slice(from, from + 200)}${part.body.length > from + 200 ? "…" : ""}`;
      (wanted.some((w) => head.includes(w)) ? named : others).push({ page, heading: part.heading, href: `/help/${page.topic}${part.id && `#${part.id}`}`, excerpt });
    }
  }
  return [...named, ...others].slice(0, 30);
}

function parts(page: Page): { id: string; heading: string; body: string }[] {
  const all = [{ id: "", heading: "", body: "" }];
  for (const node of page.body.slice(1)) {
    if (typeof node !== "string" && /^h\d$/.test(node[0])) all.push({ id: node[1].id ?? "", heading: text(node), body: "" });
    else all.at(-1)!.body += text(node);
  }
  return all;
}
