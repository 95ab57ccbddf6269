import { acceptCompletion, autocompletion, closeCompletion, moveCompletionSelection, startCompletion } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, bracketMatching, indentOnInput, indentUnit, syntaxHighlighting } from "@codemirror/language";
import { lintGutter, setDiagnostics } from "@codemirror/lint";
import { EditorState, Prec } from "@codemirror/state";
import { EditorView, drawSelection, highlightActiveLine, keymap, lineNumbers, type ViewUpdate } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { Problem } from "../../api.gen";
import { complete, type Words } from "./complete";

export { readOptions, topKeys, writeOption } from "./yaml";

// The editor is a file of its own: only who writes an experiment pays for it.

export interface Editor {
  /** Shows this text, unless it does already. */
  set: (text: string) => void;
  /** Puts text in place of what is selected, and goes on writing behind it. */
  insert: (text: string) => void;
  /** Marks what is wrong, and what could be. */
  mark: (problems: readonly Problem[], warnings: readonly Problem[]) => void;
  /** Goes to a place, counted from 1. */
  go: (line: number, column: number) => void;
  close: () => void;
}

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--accent)" },
  { tag: [tags.comment, tags.meta], color: "var(--muted)" },
  { tag: [tags.string, tags.content], color: "var(--text)" },
  { tag: [tags.bool, tags.null, tags.keyword, tags.number], color: "var(--busy)" },
]);

const look = EditorView.theme({
  "&": { height: "100%", fontSize: "var(--body)", backgroundColor: "var(--surface)", color: "var(--text)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.55" },
  ".cm-content": { caretColor: "var(--accent)" },
  ".cm-cursor": { borderLeftColor: "var(--accent)" },
  ".cm-gutters": { backgroundColor: "var(--surface)", color: "var(--muted)", border: "none" },
  ".cm-activeLine": { backgroundColor: "color-mix(in srgb, var(--accent) 6%, transparent)" },
  ".cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground": { backgroundColor: "color-mix(in srgb, var(--accent) 24%, transparent)" },
  ".cm-tooltip": { backgroundColor: "var(--surface)", color: "var(--text)", border: "1px solid var(--line)", borderRadius: "6px" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)", maxHeight: "16em" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "3px 10px", lineHeight: "1.4" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]": { backgroundColor: "var(--tint)", color: "var(--text)" },
  ".cm-diagnostic": { padding: "4px 10px" },
});

// When the browser replaces a selection by itself, it copies the old text's look into a style attribute, which the content security policy refuses.
const ownReplacing = EditorView.domEventHandlers({
  beforeinput: (e, view) => {
    if (e.inputType !== "insertText" || !e.data || !e.cancelable || view.state.selection.main.empty) return false;
    view.dispatch(view.state.replaceSelection(e.data), { userEvent: "input.type", scrollIntoView: true });
    return true;
  },
  compositionstart: (_, view) => {
    if (!view.state.selection.main.empty) view.dispatch(view.state.replaceSelection(""), { userEvent: "delete.selection" });
    return false;
  },
});

/** Whether an edit has replaced or deleted all of the text. */
function replacesAll(u: ViewUpdate): boolean {
  const old = u.startState.doc.toString();
  let all = false;
  u.changes.iterChangedRanges((from, to) => (all ||= to > from && !old.slice(0, from).trim() && !old.slice(to).trim()));
  return all;
}

/** Puts the editor into an element. label names it; changed hears each new text, submit Ctrl+Enter; words says what can be completed. */
export function edit(parent: HTMLElement, text: string, label: string, changed: (text: string, replaced: boolean) => void, submit: () => void, words: () => Words): Editor {
  const view = new EditorView({
    parent,
    state: EditorState.create({
      doc: text,
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLMetaElement>('meta[name="csp-nonce"]')!.content),
        // Before the editor's own meaning of these keys; Tab leaves the editor, as everywhere.
        Prec.highest(keymap.of([{ key: "Mod-Enter", run: () => (submit(), true) }])),
        // Tab takes a completion and Enter never does: people's own keys may begin as the known ones do.
        autocompletion({ override: [(c) => complete(c, words())], icons: false, defaultKeymap: false, interactionDelay: 0 }),
        keymap.of([
          { key: "Ctrl-Space", run: startCompletion }, { key: "Escape", run: closeCompletion }, { key: "Tab", run: acceptCompletion },
          { key: "ArrowDown", run: moveCompletionSelection(true) }, { key: "ArrowUp", run: moveCompletionSelection(false) },
        ]),
        lineNumbers(), EditorView.lineWrapping, lintGutter(), history(), drawSelection(), highlightActiveLine(), bracketMatching(), indentOnInput(), indentUnit.of("  "),
        yaml(), syntaxHighlighting(colours), look, ownReplacing, keymap.of([...defaultKeymap, ...historyKeymap]),
        EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0", spellcheck: "false", "data-begin": "" }),
        EditorView.updateListener.of((u) => u.docChanged && changed(u.state.doc.toString(), replacesAll(u))),
      ],
    }),
  });
  const offset = (line: number, column: number) => {
    const at = view.state.doc.line(Math.min(Math.max(line, 1), view.state.doc.lines));
    return { from: Math.min(at.from + Math.max(column - 1, 0), at.to), to: at.to };
  };
  return {
    set: (next) => {
      // Replace only the part that differs, so that the form's edits keep the cursor and the scroll position.
      const a = view.state.doc.toString(), b = view.state.toText(next).toString();
      let from = 0, tail = 0;
      while (from < a.length && a[from] === b[from]) from++;
      while (from + tail < Math.min(a.length, b.length) && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
      if (a !== b) view.dispatch({ changes: { from, to: a.length - tail, insert: b.slice(from, b.length - tail) } });
    },
    insert: (more) => {
      view.dispatch(view.state.replaceSelection(more));
      view.focus();
    },
    mark: (problems, warnings) => {
      const shown = (list: readonly Problem[], severity: "error" | "warning") => list.filter((p) => p.line > 0).map((p) => ({
        ...offset(p.line, p.column), severity, message: [p.message, p.hint].filter(Boolean).join(". "),
      }));
      view.dispatch(setDiagnostics(view.state, [...shown(problems, "error"), ...shown(warnings, "warning")]));
    },
    go: (line, column) => {
      const { from } = offset(line, column);
      view.dispatch({ selection: { anchor: from }, scrollIntoView: true });
      view.focus();
    },
    close: () => view.destroy(),
  };
}
