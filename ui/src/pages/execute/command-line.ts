/** A command that was typed in place of a config. */
export interface CommandLine {
  /** The text for the shell, without what a terminal adds to a copy. */
  text: string;
  /** Its arguments, if it needs no shell. */
  words: string[] | null;
  /** The label of the reason why it cannot work. */
  mistake: "line.quote" | "line.unfinished" | "line.typographic" | "line.submits" | null;
}

const prompt = /^[ \t]*(?:\(\S+\) )?(?:\S+@[^$\n]*)?\$[ \u00a0]+/gm;
/** What the shell does not take at face value: an escape, a quoted string, or a comment. */
const special = /\\[^]|'[^']*'|"(?:\\[^]|[^"\\])*"|(?<!\S)#.*/g;
const yamlLine = /^\s*(?:[\w.-]+ *:(?:\s|$)|- |---)/m;
const variables = /^(?:[A-Za-z_]\w*=\S* +)+/;
const usualProgram = /^(?:python[\d.]*|torchrun|accelerate|deepspeed|uv|pip3?|conda|bash|sh|make|cd|source|export|env|echo|sleep|ls|pwd|hostname|nvidia-smi|cvlab|[~.$\w]*\/\S+)$/;
/** An option, an override such as lr=0.1, or a script. */
const usualArgument = /^(?:--?[A-Za-z]|[\w.+]+=|\S+\.(?:py|sh)$)/;

/** Replaces quoted strings and escapes by "§", drops comments, and joins continued lines. */
const skeletonOf = (text: string): string => text.replace(special, (s) => (s === "\\\n" || s[0] === "#" ? "" : "§")).trim();

/** Whether a line begins as a command does, and not as "epochs 3" or "lr = 0.1". */
function startsProgram(line: string): boolean {
  const [program = "", ...rest] = line.replace(variables, "").trim().split(/\s+/);
  if (!/^[\w.~$/§][^:=]*$/.test(program) || /^[:=]/.test(rest[0] ?? "")) return false;
  return usualProgram.test(program) || rest.some((word) => usualArgument.test(word));
}

function mistakeIn(skeleton: string): CommandLine["mistake"] {
  if (/^cvlab (?:run|rerun) /.test(skeleton)) return "line.submits";
  if (skeleton.includes("<<")) return null; // a here-document may contain anything
  if (/[‘’“”]|\s[–—−]\S/.test(skeleton)) return "line.typographic";
  if (/['"]/.test(skeleton)) return "line.quote";
  return /(?:\\|\||&&)$/.test(skeleton) ? "line.unfinished" : null;
}

/**
 * Reads the editor's text as a command, or returns null. Anything doubtful counts as a config, so
 * that a typo in a config is reported and not executed. A "$ " prompt settles the doubt.
 */
export function commandLine(typed: string): CommandLine | null {
  let text = typed.replace(/\r\n?/g, "\n").trim();
  const prompted = skeletonOf(text).search(prompt) === 0;
  if (prompted) text = text.replace(prompt, "").replace(/\\\n> /g, "\\\n");
  // Outside quotes, spaces after a backslash and no-break spaces come from copying.
  text = text.replace(new RegExp(`\\\\[ \\t]+\\n|\\u00a0|${special.source}`, "g"), (s) => (s === "\u00a0" ? " " : s.replace(/^\\[ \t]+\n$/, "\\\n")));
  const skeleton = skeletonOf(text);
  if (yamlLine.test(skeleton) || !(prompted || startsProgram(skeleton.split("\n")[0]!))) return null;
  const needsShell = /[^\p{L}\p{N}_./:=@%+, \t-]/u.test(skeleton) || variables.test(skeleton);
  return { text, words: needsShell ? null : skeleton.split(/[ \t]+/), mistake: mistakeIn(skeleton) };
}

/** The config that runs a command line. */
export function configOf({ text }: CommandLine): string {
  const isPlain = /^[A-Za-z][\w./=@%+,{} -]*$/.test(text);
  return `cvlab:\n  command: ${isPlain ? text : JSON.stringify(text)}\n`;
}
