/** A number in a line of output. */
export interface Printed { at: number; text: string }

/** The numbers in a line, other than those in names such as top-1 and mAP@0.5. */
export function numbersIn(line: string): Printed[] {
  const pattern = /(?<![\w.@]|[A-Za-z]-)[-+]?(?:[1-9]\d{0,2}(?:,\d{3})+\b(?:\.\d+)?|\d*\.?\d+(?:e[-+]?\d+)?|nan\b|inf\b)/gi;
  return [...line.matchAll(pattern)].map((m) => ({ at: m.index, text: m[0] }));
}

const splitWord = /(?<![a-z])(train|val|test|eval)(?:ing|id|idation|uation)?(?![a-z])/gi;
const timestamp = /^.*\d\d:\d\d:\d\d(?:[.,]\d+)?\]?/;
/** The most characters before the number that a proposal quotes. */
const longest = 200;

/** Proposes a rule that reads one number of a line. */
export function propose(line: string, number: Printed): string {
  const before = line.slice(Math.max(0, number.at - longest), number.at).replace(timestamp, "");
  const previous = numbersIn(before).at(-1);
  const start = previous ? previous.at + previous.text.length : 0;
  const label = before.slice(start).replace(/^\S*[\s,;|]+(?=.*\p{L})/u, (unit) => (previous ? "" : unit));
  const split = [...before.matchAll(splitWord)].at(-1);
  const word = label.replace(/\b(tensor|np\.\w+)\($/, "").match(/\p{L}[\p{L}\p{N}_@./-]*/gu)?.findLast((x) => !/^(is|of|score)$/.test(x));
  const bare = word ?? "value";
  const name = split && !bare.match(splitWord) ? `${split[1]!.toLowerCase()}/${bare}` : bare;
  let context = label;
  if (!word) context = withoutNumbers(before); // a table's row, or a label that ends in a number
  else if (split && split.index < before.length - label.length) context = `${split[0]} ... ${label}`;
  return `${context.replace(/\s+/g, " ").trimStart()}{${name}}`;
}

/** Replaces numbers with {}, except settings such as IoU=0.50:0.95, which tell similar lines apart. */
function withoutNumbers(text: string): string {
  return numbersIn(text).reduceRight((rule, n) => (/(=|\d:)$/.test(text.slice(0, n.at)) ? rule : `${rule.slice(0, n.at)}{}${rule.slice(n.at + n.text.length)}`), text);
}

/** The line of the log in which the user has selected a number, counted from 0, and the offset of the selection's first digit. */
export function selectedNumber(): { line: number; at: number } | null {
  const selection = getSelection();
  const range = selection?.rangeCount ? selection.getRangeAt(0) : null;
  const digit = range?.toString().search(/\d|nan|inf/i) ?? -1;
  const node = range?.startContainer;
  const text = (node instanceof Element ? node : node?.parentElement)?.closest(".logline > span");
  if (!range || !text || digit < 0) return null;
  const before = range.cloneRange();
  before.collapse(true);
  before.setStart(text, 0);
  return { line: Number(text.parentElement!.dataset.line) - 1, at: before.toString().length + digit };
}
