import type { Message } from "../api.gen";

// A cluster message is a code with arguments. Responses contain its text for programs; the text for
// people is rendered here, with the templates and rules of fsm/message. A test compares the two
// implementations.

type Coded = Exclude<Message, string>;

/**
 * Texts by code with places for arguments: {name}, {name;} for a list with semicolons,
 * {name~} for a duration, {name|이|가} for what follows a final consonant or a vowel, and
 * {n|run|runs} for the English singular or plural.
 */
export type Templates = Readonly<Record<string, string>>;

/** A part of a text. English parts are marked, so that screen readers pronounce them correctly. */
export interface Piece {
  text: string;
  english: boolean;
  /** Whether text is a timestamp, which the caller formats in the reader's time zone. */
  time?: boolean;
}

const place = /\{([a-z0-9_]+)(?:([,;~]?)|(\|)([^|}]*)\|?([^}]*))\}/; // any other brace is literal

/** Renders a message in Korean or English. */
export function render(m: Coded, templates: Templates, korean: boolean): Piece[] {
  const template = templates[m.code];
  // A code from a newer version.
  if (template === undefined) return [{ text: [m.code, m.args && JSON.stringify(m.args)].filter(Boolean).join(" "), english: true }];
  const out: Piece[] = [];
  const parts = template.split(place); // text, a placeholder's five groups, text, and so on
  for (let i = 0; i < parts.length; i += 6) {
    if (i) {
      const [name, mark, chooses, one, other] = parts.slice(i - 5, i);
      const given = m.args?.[name!];
      const value = argument(given, templates, korean, mark === "~" ? "" : mark);
      const span = mark === "~" && duration(plain(value), korean);
      if (span) out.push({ text: span, english: false });
      else if (!chooses) out.push(...value);
      else out.push({ text: ((korean ? endsInConsonant(plain(value)) : singular(given)) ? one : other) ?? "", english: false });
    }
    out.push({ text: parts[i]!, english: false });
  }
  return out;
}

function argument(v: unknown, templates: Templates, korean: boolean, mark = ""): Piece[] {
  if (Array.isArray(v)) {
    const before = (i: number) => (!mark && !korean && i === v.length - 1 ? " and " : `${mark || ","} `);
    return v.flatMap((x, i) => [...(i ? [{ text: before(i), english: false }] : []), ...argument(x, templates, korean)]);
  }
  const { word, time, code } = Object(v) as { word?: string; time?: string; code?: string };
  if (time) return [{ text: time, english: false, time: true }];
  if (code) return render(v as Coded, templates, korean);
  const text = word ? templates[`words.${word}`] || word : String(v ?? "");
  // A single name needs no language tag.
  return [{ text, english: /[a-z]+ [a-z]+/i.test(text) && !hangul.test(text) }];
}

/**
 * Formats a Go duration string in the language's units, without seconds from five minutes up.
 * Returns undefined for any other text.
 */
function duration(text: string, korean: boolean): string | undefined {
  const match = text ? /^(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/.exec(text) : null;
  if (!match) return undefined;
  const [hours = 0, minutes = 0, seconds = 0] = match.slice(1).map((digits) => Number(digits ?? 0));
  const [h, m, s] = korean ? ["시간", "분", "초"] : ["h", "m", "s"];
  return [hours && `${hours}${h}`, minutes && `${minutes}${m}`, !hours && minutes < 5 && seconds && `${seconds}${s}`].filter(Boolean).join(korean ? " " : "") || `0${s}`;
}

const singular = (v: unknown): boolean => (Array.isArray(v) ? v.length : v) === 1;

export const hangul = /[가-힣]/;

export const plain = (pieces: readonly Piece[]): string => pieces.map((x) => x.text).join("");

/** Digits are pronounced as Korean numbers, and Latin letters by their names. */
function endsInConsonant(text: string): boolean {
  const last = text.charCodeAt(text.length - 1);
  return last >= 0xac00 && last <= 0xd7a3 ? (last - 0xac00) % 28 !== 0 : /[013678lmnrLMNR]$/.test(text);
}
