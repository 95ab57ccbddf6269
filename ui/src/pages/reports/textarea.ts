// Programmatic changes to the editor's text.

/**
 * Inserts a block after the caret's line, or after the fenced code that contains the caret, with an
 * empty line on both sides.
 */
export function insertBlock(area: HTMLTextAreaElement, block: string): void {
  const lines = area.value.split("\n");
  const fence = (line: string) => /^\s*(```|~~~)/.test(line);
  let last = caretLine(area) - 1;
  if (lines.slice(0, last + 1).filter(fence).length % 2 === 1) {
    const end = lines.findIndex((line, i) => i > last && fence(line));
    last = end < 0 ? last : end;
  }
  const before = lines.slice(0, last + 1).join("\n");
  const gap = !before.trim() || before.endsWith("\n\n") ? "" : before.endsWith("\n") ? "\n" : "\n\n";
  const text = gap + block + (last + 1 < lines.length ? "" : "\n");
  area.focus();
  area.setSelectionRange(before.length, before.length);
  // Only execCommand preserves the browser's undo history.
  if (!document.execCommand("insertText", false, text)) {
    area.setRangeText(text, before.length, before.length, "end");
    area.dispatchEvent(new Event("input", { bubbles: true }));
  }
}

/** The 1-based line number of the caret. */
export function caretLine(area: HTMLTextAreaElement): number {
  return area.value.slice(0, area.selectionEnd).split("\n").length;
}

/** Selects a line and scrolls it into view. */
export function selectLine(area: HTMLTextAreaElement, line: number): void {
  const lines = area.value.split("\n");
  const from = lines.slice(0, line - 1).reduce((sum, x) => sum + x.length + 1, 0);
  area.blur();
  area.setSelectionRange(from, from); // on focus, browsers scroll to a caret but not a selection
  area.focus();
  area.setSelectionRange(from, from + (lines[line - 1]?.length ?? 0));
}
