import type { LogTime, LogTimes } from "../api.gen";
import { get } from "../lib/http";

/** The number of responses that are cached. A growing output adds one every second. */
const mostWindows = 200;

/** The pause before times that were not recorded yet are requested again, in milliseconds. */
const retry = 700;

/** Times knows when the parts of an output were written. It loads them as they are displayed. */
export class Times {
  /** False once the node has reported that the attempt has no timestamps. */
  recorded = true;
  #windows: { from: number; times: readonly LogTime[] }[] = [];
  #busy = false;
  /** The offset from which a finished attempt has no times. */
  #end = Infinity;

  constructor(readonly url: (from: number) => string, readonly stop: AbortSignal, readonly changed: () => void) {}

  /** Forgets all times, because the offsets of the output have changed. */
  clear(): void {
    this.#windows = [];
    this.#end = Infinity;
  }

  /** Returns the time of the byte at an offset: null if it has none, undefined if it is not loaded. */
  at(offset: number): string | null | undefined {
    const window = this.#windows.findLast((w) => w.from <= offset && offset < w.times.at(-1)!.end);
    if (window) return window.times.find((span) => offset < span.end)!.at;
    return this.recorded && offset < this.#end ? undefined : null;
  }

  /** Loads the times from an offset on, unless a request is in flight. changed is called afterwards. */
  async load(from: number): Promise<void> {
    if (this.#busy) return;
    this.#busy = true;
    const response = await get<LogTimes>(this.url(from), this.stop).catch(() => null);
    if (response?.times?.length) this.#windows = [...this.#windows.slice(1 - mostWindows), { from, times: response.times }];
    else if (response?.ended) this.#end = from;
    else await new Promise((resolve) => setTimeout(resolve, response ? retry : 5 * retry));
    if (response) this.recorded = response.recorded;
    this.#busy = false;
    if (!this.stop.aborted) this.changed();
  }
}
