import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";

/** The available completions, in the user's language. */
export interface Words {
  /** Dotted keys, such as cvlab.gpus, with their descriptions. */
  keys: ReadonlyArray<{ key: string; info: string }>;
  /** The values of each key. Those of "dataset" also apply to "dataset.train". */
  values: Readonly<Record<string, readonly string[]>>;
}

/**
 * The keys of the maps that enclose a line, derived from the indentation of the lines above it. The
 * syntax tree is unreliable while a line is incomplete.
 */
function parents(c: CompletionContext, indent: number): string[] {
  const path: string[] = [];
  for (let n = c.state.doc.lineAt(c.pos).number - 1; n > 0 && indent > 0; n--) {
    const [, spaces, key] = /^( *)([^\s#:]+):/.exec(c.state.doc.line(n).text) ?? [];
    if (spaces === undefined || spaces.length >= indent) continue;
    path.unshift(key!);
    indent = spaces.length;
  }
  return path;
}

/** Completes the key at the start of a line, or the value after its colon. */
export function complete(c: CompletionContext, words: Words): CompletionResult | null {
  const line = c.state.doc.lineAt(c.pos);
  const before = line.text.slice(0, c.pos - line.from);
  const [, spaces, key, typed] = /^( *)(?:([\w.]+): +(?:["[]|.*[|,] *)?)?(\w*)$/.exec(before) ?? [];
  if (spaces === undefined || typed === undefined || (!typed && !c.explicit)) return null;
  const path = parents(c, spaces.length);
  let options: Completion[];
  if (key) {
    if (/\([^)]*$/.test(before)) return null; // inside a call's arguments
    const known = (name: string | undefined) => (name && Object.hasOwn(words.values, name) ? words.values[name] : undefined);
    options = (known([...path, key].join(".")) ?? known(path[0]) ?? []).map((label) => ({ label }));
  } else {
    const prefix = path.map((p) => `${p}.`).join("");
    const colon = line.text.slice(before.length).includes(":") ? "" : ": ";
    options = words.keys.filter((k) => k.key.startsWith(prefix) && !k.key.includes(".", prefix.length)).map((k) => {
      const label = k.key.slice(prefix.length);
      return { label, apply: label + (colon && k.key === "cvlab" ? ":\n  " : colon), ...(k.info && { info: k.info }) };
    });
  }
  return { from: c.pos - typed.length, options, validFor: /^\w*$/ };
}
