/** The part that a line plays in a Python traceback, or "" for none. */
export type TracePart = "" | "head" | "frame" | "code" | "error";

/** The prefix with which PyTorch marks the lines of each process. */
const rank = /^\[rank\d+\]: ?/;
const head = /^(?:Traceback \(most recent call last\):|During handling of the above exception|The above exception was the direct cause)/;
const frame = /^\s+File ".+", line \d+/;
const exception = /^[A-Za-z_][\w.]*(?::|$)/;

/** The number of lines of source code and carets that are searched for their frame. */
const reach = 12;

/**
 * Classifies line n. It looks only at a few lines before it, because the viewer holds only the
 * visible part of an output. text returns a line's plain text, or "" if it is not loaded.
 */
export function tracePart(text: (n: number) => string, n: number): TracePart {
  const bare = (i: number): string => text(i).replace(rank, "");
  const line = bare(n);
  if (head.test(line)) return "head";
  if (frame.test(line)) return "frame";
  const indented = /^\s+\S/.test(line);
  if (!indented && !exception.test(line)) return "";
  for (let i = n - 1; i >= Math.max(0, n - reach) && /^\s+\S/.test(bare(i)); i--) {
    if (frame.test(bare(i))) return indented ? "code" : "error";
  }
  return "";
}
