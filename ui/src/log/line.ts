/** A piece of a line in one look: CSS classes of log.css. Text is only ever put into the page as text. */
export interface Span { text: string; look: string }

/** No line costs the page more than this, whatever a program writes; characters and pieces. */
const mostText = 4000;
const mostSpans = 200;

// Commands of terminals: CSI with its parameters and final letter, OSC up to its end, and the short ones.
const tokens = /\x1b(?:\[([0-?]*)[ -/]*([@-~])|\][^\x07\x1b]*(?:\x07|\x1b\\)?|[ -/]*[0-~])|\r|\x1b|[^\x1b\r]+/g;

/**
 * What a terminal shows of a line in the end. Colours become classes; of a progress bar, which writes over itself after each \r,
 * only the last state is left. What cannot be seen but changes how text reads is shown by its number. The server searches by the
 * same rule (ui/server/internal/output/loglines.go).
 */
export function spans(line: string): Span[] {
  const style = new Style();
  let out: Span[] = [];
  let over: Span[] | null = null; // written after a \r, blank so far
  let size = 0;
  for (const [token, parameters, final] of line.matchAll(tokens)) {
    if (token === "\r") {
      over = [];
    } else if (final === "m") {
      style.set(parameters!);
    } else if (token[0] !== "\x1b" || token.length === 1) {
      const span = { text: visible(token), look: style.look };
      if (over) {
        over.push(span);
        if (!token.trim()) continue;
        out = over;
        over = null;
        size = 0;
        for (const s of out) size += s.text.length;
      } else {
        size += span.text.length;
        const last = out[out.length - 1];
        if (last && (last.look === span.look || out.length >= mostSpans)) last.text += span.text;
        else out.push(span);
      }
      if (size > 2 * mostText && line.indexOf("\r") < 0) break;
    }
  }
  return clipped(out);
}

/** The text alone. */
export function plain(line: string): string {
  return spans(line).map((s) => s.text).join("");
}

function clipped(list: Span[]): Span[] {
  let room = mostText;
  const out: Span[] = [];
  for (const s of list) {
    if (s.text.length > room) {
      out.push({ text: s.text.slice(0, room) + "…", look: s.look });
      break;
    }
    room -= s.text.length;
    out.push(s);
  }
  return out;
}

// Control characters, and those that turn the direction of text round or hide between letters.
const unseen = /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

function visible(text: string): string {
  return text.replace(unseen, (c) => {
    const code = c.charCodeAt(0);
    if (code === 8) return ""; // old progress bars go back by these
    if (code < 32) return String.fromCharCode(0x2400 + code);
    return code === 127 ? "␡" : `⟨${code.toString(16).toUpperCase().padStart(4, "0")}⟩`;
  });
}

/** Colours 1 to 6 are red, green, yellow, blue, magenta, cyan; 8 is grey. Black and white are the page's own text, or nobody could
 * read them in one of the themes. */
class Style {
  look = "";
  #fore = 0;
  #back = 0;
  #on = new Set<string>();

  set(parameters: string): void {
    const list = parameters.split(/[;:]/).map(Number);
    for (let i = 0; i < list.length; i++) {
      const n = list[i]!;
      if (n === 0) {
        this.#fore = this.#back = 0;
        this.#on.clear();
      } else if (n === 38 || n === 48) {
        const [color, used] = wide(list, i + 1);
        i += used;
        if (n === 38) this.#fore = color;
        else this.#back = color || 8;
      } else if ((n >= 30 && n <= 37) || (n >= 90 && n <= 97)) this.#fore = named(n % 10, n >= 90);
      else if ((n >= 40 && n <= 47) || (n >= 100 && n <= 107)) this.#back = named(n % 10, n >= 100) || 8;
      else if (n === 39) this.#fore = 0;
      else if (n === 49) this.#back = 0;
      else if (n === 22) this.#flip("bold", false), this.#flip("faint", false);
      else {
        const name = { 1: "bold", 2: "faint", 3: "italic", 4: "under", 7: "turned", 9: "struck", 23: "italic", 24: "under", 27: "turned", 29: "struck" }[n];
        if (name) this.#flip(name, n < 10);
      }
    }
    const color = this.#back && !this.#fore ? this.#back : this.#fore;
    this.look = [color && `c${color}`, this.#back && "turned", ...this.#on].filter(Boolean).join(" ");
  }

  #flip(name: string, on: boolean): void {
    if (on) this.#on.add(name);
    else this.#on.delete(name);
  }
}

function named(n: number, bright: boolean): number {
  return n === 0 && bright ? 8 : n % 7;
}

/** The colour nearest to one of 256 or of 16 million, and how many numbers told it. */
function wide(list: number[], at: number): [number, number] {
  if (list[at] === 5) {
    const n = list[at + 1] ?? 0;
    if (n < 16) return [named(n % 8, n > 7), 2];
    if (n > 231) return [n > 235 && n < 248 ? 8 : 0, 2];
    const part = (size: number) => Math.floor((n - 16) / size) % 6 * 51;
    return [nearest(part(36), part(6), part(1)), 2];
  }
  if (list[at] === 2) return [nearest(list[at + 1] ?? 0, list[at + 2] ?? 0, list[at + 3] ?? 0), 4];
  return [0, 0];
}

function nearest(red: number, green: number, blue: number): number {
  const most = Math.max(red, green, blue);
  const least = Math.min(red, green, blue);
  if (most - least < 40) return most > 60 && most < 190 ? 8 : 0;
  const strong = (v: number, bit: number) => (v > (most + least) / 2 ? bit : 0);
  return strong(red, 1) | strong(green, 2) | strong(blue, 4);
}
