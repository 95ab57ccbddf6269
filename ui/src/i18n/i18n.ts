import { batch, effect, signal } from "@preact/signals";
import type { Codes } from "../api.gen";
import table from "../../../fsm/message/help.json";
import type { texts as english } from "./english";
import { hangul, plain, render, type Piece, type Templates } from "./message";
import { track } from "../pending";

// Each language is a file of its own, so a reader loads only one.
const files = { en: () => import("./english"), ko: () => import("./korean") };

const places: Readonly<Record<string, string>> = table;

export type Language = keyof typeof files;
export type Text = keyof typeof english;

/** The language of the pages now; whatever shows text by t changes with it. It changes when the texts have been loaded. */
export const language = signal<Language>(stored() ?? (navigator.language.startsWith("ko") ? "ko" : "en"));
const texts = signal<Readonly<Record<Text, string>> | null>(null);
let wanted = language.peek();

function stored(): Language | null {
  const kept = localStorage.getItem("language");
  return kept === "en" || kept === "ko" ? kept : null;
}

/** Loads the texts of a language and shows them. Nothing is drawn before the first call has ended. */
export async function loadLanguage(next = wanted): Promise<void> {
  wanted = next;
  const file = await track("labels", files[next]());
  if (wanted !== next) return; // another one was chosen meanwhile
  batch(() => {
    texts.value = file.texts;
    language.value = next;
  });
}

/** Changes the language. When the node does not answer, the old one stays, and the head of the page says why. */
const switchTo = (next: Language) => void loadLanguage(next).catch(() => {});

// Chosen in one tab, it is so in all.
addEventListener("storage", (e) => {
  if (e.key === "language") switchTo(stored() ?? wanted);
});

/** Sets the language and keeps it for this browser. */
export function setLanguage(next: Language): void {
  localStorage.setItem("language", next);
  switchTo(next);
}

// A message catalog is large, so the first page does not wait for it. Without it, messages keep the
// text of the response.
const catalogs = { en: signal<Templates | null>(null), ko: signal<Templates | null>(null) };
effect(() => {
  const catalog = catalogs[language.value];
  if (Object.keys(catalog.peek() ?? {}).length) return;
  void track("catalog", fetch(`/${language.value}.json`).then((answer) => answer.json())).then((all: Templates) => (catalog.value = all), () => (catalog.value = {}));
});

/** A text of an answer by its name, "reason", or "problems.0" in a list. */
export type Field<T> = (keyof T & string) | `${keyof T & string}.${number}`;

/** What the cluster said in a field of an answer, in the language of now. Texts without a code, such as people's own words, stay as they are. */
export function pieces<T extends object>(of: T, field: Field<T>): Piece[] {
  const [name, at] = field.split(".") as [keyof T, string?];
  const value = of[name] as string | readonly string[] | null | undefined;
  const text = (typeof value === "string" ? value : value?.[Number(at)]) ?? "";
  const korean = language.value === "ko";
  const message = (of as { codes?: Codes }).codes?.[field];
  if (typeof message === "object") {
    const templates = catalogs[language.value].value;
    if (korean && !templates) return [{ text: "…", english: false }]; // no English while the Korean is on its way
    if (templates?.[message.code]) {
      const rendered = render(message, templates, korean).map((x) => (x.time ? { text: when(x.text), english: false } : x));
      return korean ? rendered : [{ text: plain(rendered), english: false }];
    }
  }
  return [{ text, english: korean && !hangul.test(text) }];
}

/** Where the manual says more about what the cluster said in a field, as message.Help finds it; undefined where it does not. */
export function howTo<T extends object>(of: T, field: Field<T>): string | undefined {
  const place = placeOf((of as { codes?: Codes }).codes?.[field]);
  return place && `/help/${place}`;
}

function placeOf(message: unknown): string | undefined {
  const { code, args } = Object(message) as { code?: string; args?: Record<string, unknown> };
  if (!code) return undefined;
  return places[code] || places[code.split(".")[0]!] || Object.values(args ?? {}).flat().map(placeOf).find(Boolean);
}

/** The same as text, where nothing can be marked as English. */
export const said = <T extends object>(of: T, field: Field<T>): string => plain(pieces(of, field));

/** A text in the language of now, with {names} filled in. */
export function t(text: Text, values: Record<string, string | number> = {}): string {
  return fill(texts.value?.[text] ?? text, values);
}

/** Inserts values into a label. */
function fill(label: string, values: Record<string, string | number>): string {
  // {n|file|files} selects the singular if n is 1 and the plural otherwise, as in fsm/message.
  return label.replace(/\{(\w+)(?:\|([^|}]*)\|([^}]*))?\}/g, (whole, name: string, one?: string, other?: string) => {
    const value = String(values[name] ?? whole);
    return (value === "1" ? one : other) ?? value;
  });
}

/**
 * Returns a function like t for labels that are not part of the first load. They load with the
 * pages that import it.
 */
export function lazyLabels<K extends string>(en: Record<K, string>, ko: Record<K, string>): (label: K, values?: Record<string, string | number>) => string {
  return (label, values = {}) => fill((language.value === "ko" ? ko : en)[label], values);
}

const dates = new Map<string, Intl.DateTimeFormat>();

/** Formats a time in the user's language and time zone. */
export function date(at: Date, options: Intl.DateTimeFormatOptions): string {
  const key = language.value + JSON.stringify(options);
  if (!dates.has(key)) dates.set(key, new Intl.DateTimeFormat(language.value, { hourCycle: "h23", ...options }));
  return dates.get(key)!.format(at);
}

/**
 * Formats a time in the user's time zone on a 24-hour clock: "06:22", "tomorrow 06:22" or
 * "Dec 26, 06:22". Every time of day in the web UI has this format.
 */
export function when(at: string | number, seconds = false): string {
  const d = new Date(at);
  const days = Math.round((new Date(d).setHours(12) - new Date().setHours(12)) / 86_400_000);
  const time = date(d, {
    hour: "2-digit", minute: "2-digit", ...(seconds && { second: "2-digit" }),
    ...(days !== 0 && days !== 1 && { month: "short", day: "numeric" }), ...(Math.abs(days) > 180 && { year: "numeric" }),
  });
  return days === 1 ? t("forecast.tomorrow", { time }) : time;
}
