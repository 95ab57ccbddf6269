import { effect, signal } from "@preact/signals";
import { shell as enShell } from "./en/shell";
import { cluster as enCluster } from "./en/cluster";
import { queue as enQueue } from "./en/queue";
import { execute as enExecute } from "./en/execute";
import { run as enRun } from "./en/run";
import { charts as enCharts } from "./en/charts";
import { projects as enProjects } from "./en/projects";
import { settings as enSettings } from "./en/settings";
import { usage as enUsage } from "./en/usage";
import { files as enFiles } from "./en/files";
import { scheduling as enScheduling } from "./en/scheduling";
import { home as enHome } from "./en/home";
import { media as enMedia } from "./en/media";
import { reports as enReports } from "./en/reports";
import { sweeps as enSweeps } from "./en/sweeps";
import { search as enSearch } from "./en/search";
import { shell as koShell } from "./ko/shell";
import { cluster as koCluster } from "./ko/cluster";
import { queue as koQueue } from "./ko/queue";
import { execute as koExecute } from "./ko/execute";
import { run as koRun } from "./ko/run";
import { charts as koCharts } from "./ko/charts";
import { projects as koProjects } from "./ko/projects";
import { settings as koSettings } from "./ko/settings";
import { usage as koUsage } from "./ko/usage";
import { files as koFiles } from "./ko/files";
import { scheduling as koScheduling } from "./ko/scheduling";
import { home as koHome } from "./ko/home";
import { media as koMedia } from "./ko/media";
import { reports as koReports } from "./ko/reports";
import { sweeps as koSweeps } from "./ko/sweeps";
import { search as koSearch } from "./ko/search";
import type { Codes } from "../api.gen";
import table from "../../../fsm/message/help.json";
import { hangul, plain, render, type Piece, type Templates } from "./message";

// Each area of the pages has a file of its own in en/ and ko/. English is the type: a Korean text that is missing does not compile.
const texts = {
  en: { ...enShell, ...enCluster, ...enQueue, ...enExecute, ...enRun, ...enCharts, ...enProjects, ...enSettings, ...enUsage, ...enFiles, ...enScheduling,
    ...enHome, ...enMedia, ...enReports, ...enSweeps, ...enSearch },
  ko: { ...koShell, ...koCluster, ...koQueue, ...koExecute, ...koRun, ...koCharts, ...koProjects, ...koSettings, ...koUsage, ...koFiles, ...koScheduling,
    ...koHome, ...koMedia, ...koReports, ...koSweeps, ...koSearch },
};

const places: Readonly<Record<string, string>> = table;

export type Language = keyof typeof texts;
export type Text = keyof (typeof texts)["en"];

/** The language of the pages now; whatever shows text by t changes with it. */
export const language = signal<Language>(stored() ?? (navigator.language.startsWith("ko") ? "ko" : "en"));

function stored(): Language | null {
  const kept = localStorage.getItem("language");
  return kept === "en" || kept === "ko" ? kept : null;
}

// Chosen in one tab, it is so in all.
addEventListener("storage", (e) => {
  if (e.key === "language") language.value = stored() ?? language.value;
});

/** Sets the language and keeps it for this browser. */
export function setLanguage(next: Language): void {
  localStorage.setItem("language", next);
  language.value = next;
}

// Who reads English pays nothing for the Korean of all that a cluster can say.
const templates = signal<Templates | null>(null);
effect(() => {
  if (language.value !== "ko" || templates.peek()) return;
  void fetch("/ko.json").then((answer) => answer.json()).then((all: Templates) => (templates.value = all), () => {}); // else it stays English
});

/** A text of an answer by its name, "reason", or "problems.0" in a list. */
export type Field<T> = (keyof T & string) | `${keyof T & string}.${number}`;

/** What the cluster said in a field of an answer, in the language of now. Texts without a code, such as people's own words, stay as they are. */
export function pieces<T extends object>(of: T, field: Field<T>): Piece[] {
  const [name, at] = field.split(".") as [keyof T, string?];
  const value = of[name] as string | readonly string[] | null | undefined;
  const text = (typeof value === "string" ? value : value?.[Number(at)]) ?? "";
  if (language.value !== "ko") return [{ text, english: false }];
  const message = (of as { codes?: Codes }).codes?.[field];
  if (typeof message === "object" && templates.value?.[message.code]) return render(message, templates.value);
  return [{ text, english: !hangul.test(text) }];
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
  return texts[language.value][text].replace(/\{(\w+)\}/g, (whole, name: string) => String(values[name] ?? whole));
}
