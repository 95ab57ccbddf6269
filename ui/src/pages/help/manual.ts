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
