import { yamlLanguage } from "@codemirror/lang-yaml";

// These functions change only the characters of one value, so comments, order and layout survive.

type Node = ReturnType<typeof yamlLanguage.parser.parse>["topNode"];

/** A scalar's text, or the texts of a list's items. An empty one stands for an absent key. */
export type Value = string | readonly string[];

const splice = (text: string, from: number, to: number, insert = ""): string => text.slice(0, from) + insert + text.slice(to);
const lineStart = (text: string, at: number): number => text.slice(0, at).lastIndexOf("\n") + 1;
const lineEnd = (text: string, at: number): number => `${text}\n`.indexOf("\n", at);
const isFlow = (n: Node): boolean => n.name.startsWith("Flow");
const isMap = (n: Node): boolean => n.name.endsWith("Mapping");
const isList = (n: Node): boolean => n.name.endsWith("Sequence");
const entries = (n: Node): Node[] => n.getChildren(isMap(n) ? "Pair" : "Item");

/** The last child that is not a comment. */
function last(n: Node): Node | null {
  let child = n.lastChild;
  while (child?.name === "Comment") child = child.prevSibling;
  return child;
}

/** Where a node ends, without the comments and blank lines after it. */
function end(text: string, n: Node): number {
  const child = last(n);
  return child && !isFlow(n) ? end(text, child) : text.slice(0, n.to).trimEnd().length;
}

/** The value of a pair, an item or a document, without its anchor and tag. */
function valueOf(n: Node): Node | null {
  const child = n.name === "Document" && last(n)?.name === "DocEnd" ? last(n)!.prevSibling : last(n);
  if (!child || ["Key", ":", "Anchor", "Tag", "DirectiveEnd"].includes(child.name)) return null;
  return ["Anchored", "Tagged"].includes(child.name) ? valueOf(child) : child;
}

function scalarOf(text: string, n: Node | null): string {
  const source = n ? text.slice(n.from, end(text, n)) : "";
  if (source.startsWith("'")) return source.slice(1, -1).replaceAll("''", "'");
  if (!source.startsWith('"')) return /^(~|null)$/i.test(source) ? "" : source;
  try {
    return JSON.parse(source) as string;
  } catch {
    return source.slice(1, -1); // it has an escape that only YAML knows
  }
}

const keyOf = (text: string, pair: Node): string => scalarOf(text, pair.getChild("Key"));
const pairIn = (text: string, map: Node | null, key: string): Node | undefined => (map && isMap(map) ? entries(map).find((p) => keyOf(text, p) === key) : undefined);

/** The top-level map of a config: null if it is empty, and undefined if it cannot be edited safely. */
function rootOf(text: string): Node | null | undefined {
  const tree = yamlLanguage.parser.parse(text);
  for (const at = tree.cursor(); at.next();) if (at.type.isError) return undefined;
  const documents = tree.topNode.getChildren("Document").map(valueOf).filter((n) => n !== null);
  const root = documents[0] ?? null;
  if (documents.length > 1 || (root && !isMap(root))) return undefined;
  const pair = pairIn(text, root, "cvlab");
  const block = pair && valueOf(pair);
  return block && !isMap(block) && scalarOf(text, block) ? undefined : root;
}

/** The top-level keys of a config. */
export function topKeys(text: string): string[] {
  const root = rootOf(text);
  return root ? entries(root).map((p) => keyOf(text, p)) : [];
}

/** The options of the cvlab block and the device, or null if the config cannot be edited safely. */
export function readOptions(text: string): Record<string, Value> | null {
  const root = rootOf(text);
  if (root === undefined) return null;
  const pair = pairIn(text, root, "cvlab");
  const block = pair && valueOf(pair);
  const pairs = [...(block && isMap(block) ? entries(block) : []), pairIn(text, root, "device")].filter((p) => p !== undefined);
  return Object.fromEntries(pairs.map((p) => {
    const value = valueOf(p);
    return [keyOf(text, p), value && isList(value) ? entries(value).map((item) => scalarOf(text, valueOf(item))) : scalarOf(text, value)];
  }));
}

const isJSON = (text: string): boolean => /^\s*\{\s*"/.test(text);

/** Formats a value for the config in text, with quotes only where they are needed. */
function format(text: string, value: Value): string {
  if (typeof value !== "string") return `[${value.map((item) => format(text, item)).join(", ")}]`;
  const plain = /^(true|false|0|[1-9]\d*)$/.test(value) || (!isJSON(text) && /^(?!(null|yes|no|on|off|0\d+)$)[\w/][\w./@=+-]*$/i.test(value));
  return plain ? value : JSON.stringify(value);
}

/** Appends an entry to a map or a list. */
function append(text: string, to: Node, entry: string): string {
  const final = entries(to).at(-1);
  if (isFlow(to)) return final ? splice(text, end(text, final), end(text, final), `, ${entry}`) : splice(text, to.from + 1, to.from + 1, entry);
  const first = isList(to) ? to.getChild("-")! : entries(to)[0]!;
  const indent = " ".repeat(first.from - lineStart(text, first.from));
  const at = lineEnd(text, end(text, to));
  return splice(text, at, at, `\n${isList(to) ? "- " : ""}${entry}`.replaceAll("\n", `\n${indent}`));
}

/** Removes a pair or an item. A comment on its line stays. */
function remove(text: string, entry: Node): string {
  const to = end(text, entry);
  if (isFlow(entry.parent!)) {
    const comma = /^\s*,( *(?=[^\s#]))?/.exec(text.slice(to))?.[0];
    const before = /,\s*$/.exec(text.slice(0, entry.from))?.[0] ?? "";
    return comma ? splice(text, entry.from, to + comma.length) : splice(text, entry.from - before.length, to);
  }
  const from = entry.name === "Item" ? text.lastIndexOf("-", entry.from - 1) : entry.from;
  const rest = text.slice(to, lineEnd(text, to));
  return rest.trim() ? splice(text, from, to + rest.indexOf("#")) : splice(text, lineStart(text, from), lineEnd(text, to) + 1);
}

/** Gives a pair a value, or none. */
function assign(text: string, pair: Node, source: string): string {
  const old = valueOf(pair);
  if (!old) return splice(text, end(text, pair), end(text, pair), source && ` ${source}`);
  return splice(text, source ? old.from : text.slice(0, old.from).replace(/ +$/, "").length, end(text, old), source);
}

const hasComment = (text: string, n: Node): boolean => /^[ \t]+#/.test(text.slice(end(text, n)));

/** Whether a pair's value is a flow list or map with a comment between its brackets. */
function enclosesComment(pair: Node): boolean {
  const value = valueOf(pair);
  return !!value && isFlow(value) && !!value.getChild("Comment");
}

/** Sets an option of the cvlab block or the device, or removes it if value is empty. */
export function writeOption(config: string, key: string, value: Value): string {
  const text = config.replace(/\r\n?/g, "\n");
  const root = rootOf(text);
  if (root === undefined) return config;
  const block = key === "device" ? undefined : pairIn(text, root, "cvlab");
  const map = key === "device" ? root : block ? valueOf(block) : null;
  const pair = pairIn(text, map, key);
  const old = pair && valueOf(pair);

  // A list is edited item by item, because each may have a comment.
  if (old && isList(old) && (typeof value !== "string" || !value)) {
    const items = entries(old).map((item) => scalarOf(text, valueOf(item)));
    const gone = entries(old).find((_, i) => !value.includes(items[i]!) || !value);
    const added = [...value].find((item) => !items.includes(item));
    if (gone) return writeOption(remove(text, gone), key, value);
    if (added) return writeOption(append(text, old, format(text, added)), key, value);
    if (value.length) return text;
  }
  if (!value.length) {
    if (!pair || enclosesComment(pair)) return text;
    // A key without a value has no effect, and keeps its comment while the user retypes the value.
    if (!isFlow(map!) && hasComment(text, pair)) return assign(text, pair, "");
    const without = remove(text, pair);
    const emptied = block && entries(map!).length === 1 && pairIn(without, rootOf(without) ?? null, "cvlab");
    return emptied && !enclosesComment(emptied) ? remove(without, emptied) : without;
  }
  if (pair) return assign(text, pair, format(text, value));

  const entry = `${format(text, key)}: ${format(text, value)}`;
  if (map && isMap(map)) return append(text, map, entry);
  if (block && isFlow(root!)) return assign(text, block, `{${entry}}`);
  if (block) {
    const bare = assign(text, block, "");
    const at = lineEnd(bare, block.from);
    return splice(bare, at, at, `\n${" ".repeat(block.from - lineStart(text, block.from) + 2)}${entry}`);
  }
  if (root && isFlow(root)) return append(text, root, `${format(text, "cvlab")}: {${entry}}`);
  const more = key === "device" ? entry : `cvlab:\n  ${entry}`;
  return root ? append(text, root, more) : `${text.replace(/[^\n]$/, "$&\n")}${more}\n`;
}
