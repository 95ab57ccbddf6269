import { signal } from "@preact/signals";
import type { LogFound, LogLines } from "../api.gen";
import { get } from "../lib/http";
import { track } from "../pending";
import { Blocks, blockSize } from "./blocks";
import { Times } from "./times";

/** Which output: of an experiment's attempt, on the machine of that rank when several run it together. */
export interface Which {
  id: number;
  attempt: number;
  rank: number;
  /** A file that a training prints to, instead of the output. */
  file?: string;
}

/** How it is with the output: being counted, growing, complete, or not to be had for a reason. */
export type State = "opening" | "live" | "ended" | "away";

/** The output of one attempt, read piece by piece as it is looked at, and live while somebody looks. */
export class Source {
  readonly blocks = new Blocks();
  /** Grows when there is something new to show. */
  readonly changed = signal(0);
  readonly state = signal<State>("opening");
  /** Why nothing can be read now. */
  readonly error = signal<unknown>(null);
  /** How much is counted of a long output, 0 to 1. */
  readonly counted = signal(0);
  /** When it was written to last, as far as this page saw; milliseconds since 1970, 0 for never. */
  readonly written = signal(0);

  #stop = new AbortController();
  #sleep = new AbortController(); // a hidden page holds no connection
  #loading = new Set<number>();

  readonly times = new Times((from) => this.url("/times", { from }), this.#stop.signal, () => this.changed.value++);

  constructor(readonly which: Which) {
    document.addEventListener("visibilitychange", this.#look);
    void this.#run();
  }

  close(): void {
    document.removeEventListener("visibilitychange", this.#look);
    this.#stop.abort();
    this.#sleep.abort();
  }

  url(more = "", query: Record<string, string | number> = {}): string {
    const all = new URLSearchParams({ attempt: String(this.which.attempt) });
    if (this.which.rank > 0) all.set("rank", String(this.which.rank));
    if (this.which.file) all.set("file", this.which.file);
    for (const [name, value] of Object.entries(query)) all.set(name, String(value));
    return `/api/queue/${this.which.id}/logs${more}?${all}`;
  }

  #look = (): void => {
    if (document.hidden) this.#sleep.abort();
    else if (this.#sleep.signal.aborted) {
      this.#sleep = new AbortController();
      void this.#run();
    }
  };

  /** Counts and follows until the output is complete, however often the connection breaks. */
  async #run(): Promise<void> {
    const over = AbortSignal.any([this.#stop.signal, this.#sleep.signal]);
    for (let tries = 0; !over.aborted; tries++) {
      try {
        const ended = await this.#count(over);
        this.state.value = ended ? "ended" : "live";
        this.changed.value++;
        if (ended || (await this.#follow(over))) {
          await this.#count(over); // what the stream could not give
          this.state.value = "ended";
          this.changed.value++;
          return;
        }
        tries = 0;
      } catch (e) {
        if (over.aborted) return;
        this.state.value = "away";
        this.error.value = e;
        const status = (e as { status?: number }).status ?? 0;
        if (status >= 400 && status < 500) return;
      }
      await new Promise((resolve) => setTimeout(resolve, Math.min(500 * 2 ** tries, 8000)));
    }
  }

  /** Learns how many lines there are, and loads the last piece. True when nothing more will come. */
  async #count(over: AbortSignal): Promise<boolean> {
    for (;;) {
      const from = Math.floor(this.blocks.size / blockSize) * blockSize;
      const c = await get<LogLines>(this.url("/lines", { from }), over);
      if (this.which.file && c.size < this.blocks.size) {
        this.blocks.clear(); // the file was truncated
        continue;
      }
      this.blocks.count(from, c.next, c.lines ?? []);
      this.counted.value = c.size ? c.next / c.size : 1;
      if (c.next < c.size) continue;
      if (c.next > 0) await this.#load(Math.ceil(c.next / blockSize) - 1, over);
      return c.ended;
    }
  }

  /** Makes sure that these pieces come; changed tells when. */
  want(indexes: Iterable<number>): void {
    for (const index of indexes) {
      if (this.#loading.has(index)) continue;
      this.#loading.add(index);
      this.#load(index, this.#stop.signal)
        .then(() => this.changed.value++, () => {})
        .finally(() => setTimeout(() => this.#loading.delete(index), 300)); // a piece that fails is asked for again, not at once
    }
  }

  /** A line, wherever it lies. */
  async line(n: number): Promise<string> {
    for (;;) {
      const line = this.blocks.line(n);
      if ("text" in line) return line.text;
      await Promise.all(line.missing.map((i) => this.#load(i, this.#stop.signal)));
    }
  }

  async #load(index: number, over: AbortSignal): Promise<void> {
    const answer = await track("log", fetch(this.url("", { from: index * blockSize, max: blockSize }), { signal: over }));
    if (!answer.ok) throw new Error(answer.statusText);
    this.blocks.load(index, new Uint8Array(await track("log", answer.arrayBuffer())));
  }

  /** Takes what is written from now on. True when the attempt has ended. */
  async #follow(over: AbortSignal): Promise<boolean> {
    const answer = await fetch(this.url("", { from: this.blocks.size }), { headers: { Accept: "text/event-stream" }, signal: over, cache: "no-store" });
    if (!answer.ok || !answer.body) throw new Error(answer.statusText);
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return false;
      const events = (text + value).split("\n\n");
      text = events.pop()!;
      for (const event of events) {
        const name = /^event: (.*)$/m.exec(event)?.[1];
        const data = /^data: (.*)$/m.exec(event)?.[1];
        if (name === "end") return true;
        if (!name || !data) continue;
        const news = JSON.parse(data) as { from: number; data: string; b64?: string };
        if (name !== "log") continue;
        if (news.from !== this.blocks.size) {
          this.blocks.clear(); // the middle of the output was dropped, or the file was truncated
          this.times.clear();
          await reader.cancel();
          return false;
        }
        this.blocks.append(news.b64 ? Uint8Array.from(atob(news.b64), (c) => c.charCodeAt(0)) : new TextEncoder().encode(news.data));
        this.written.value = Date.now();
        this.changed.value++;
      }
    }
  }
}

/** The lines in which a text stands; it goes on as the output grows. */
export class Search {
  lines: number[] = [];
  /** The epochs that begin at those lines, when epochs are sought. */
  epochs: number[] = [];
  count = 0;
  done = false;
  #from = 0;
  #newlines = 0;
  #stop = new AbortController();

  constructor(readonly source: Source, readonly text: string, readonly only = "") {}

  close(): void {
    this.#stop.abort();
  }

  /** Looks through what was not looked at yet; told is called whenever there is more. */
  async go(told: () => void): Promise<void> {
    const query: Record<string, string> = this.only ? { only: this.only } : this.text ? { text: this.text } : { errors: "1" };
    do {
      const found = await get<LogFound>(this.source.url("/find", { ...query, from: this.#from }), this.#stop.signal);
      const fresh = (found.lines ?? []).map((n) => n + this.#newlines);
      // The unfinished last line is looked at again each time, and an epoch goes on from one answer to the next.
      const again = this.lines.length > 0 && (fresh[0] === this.lines.at(-1) || (!!found.epochs && found.epochs[0] === this.epochs.at(-1))) ? 1 : 0;
      this.epochs = [...this.epochs, ...(found.epochs ?? []).slice(again)];
      this.count += found.count - again;
      this.lines = [...this.lines, ...fresh.slice(again)].slice(0, 100_000);
      this.#newlines += found.newlines;
      this.done = found.next >= found.size;
      this.#from = found.next;
      told();
    } while (!this.done && (this.text || this.only || !this.lines.length));
  }
}
