import { signal } from "@preact/signals";
import type { Error as Problem } from "../api.gen";
import { kept } from "./keep";
import { track } from "../pending";

/** An answer that is no success, with what the server says about it. */
export class Refused extends Error {
  constructor(readonly status: number, readonly problem: Problem) {
    super(problem.detail || problem.title);
  }
}

/** How long a write is repeated, under one key, while the cluster has no leader, and a read while its node starts; milliseconds. */
const patience = 30_000;

/** The newest change that this browser has made: its place in the cluster's log, and when that was. */
const wrote = kept("wrote", { index: 0, at: 0 });

/** For how long a read names that change, in milliseconds; by then every node has it. */
const fresh = 10_000;

/** The place in the log of the newest change that was made from here. */
export const written = () => wrote.peek().index;

/** The lowest log index that a read of this page has reflected. */
export const oldestRead = signal(Infinity);

/**
 * Reads JSON from the node that answers this page, with all that this browser has changed through whichever node. Throws Refused, or
 * TypeError when the node does not answer.
 */
export function get<T>(path: string, abort?: AbortSignal): Promise<T> {
  return track(path, longPoll<T>(path, abort));
}

/** Like get, for a route that delays its response on purpose. It does not count as pending. */
export async function longPoll<T>(path: string, abort?: AbortSignal): Promise<T> {
  const headers: Record<string, string> = { Accept: "application/json" };
  const { index, at } = wrote.peek();
  if (Math.abs(Date.now() - at) < fresh) headers["X-Cvlab-Index"] = `${index}`;
  for (const until = Date.now() + patience; ; await new Promise((resolve) => setTimeout(resolve, 500))) {
    const answer = await fetch(path, { headers, signal: abort ?? null });
    const reflected = Number(answer.headers.get("X-Cvlab-Index"));
    if (reflected) oldestRead.value = Math.min(oldestRead.peek(), reflected);
    if (answer.status !== 503) return body<T>(answer);
    const problem = (await answer.json()) as Problem;
    if (problem.type !== "urn:cvlab:not-ready" || Date.now() > until) throw new Refused(answer.status, problem);
  }
}

/**
 * Changes something exactly once: while no leader answers or the outcome is unknown, the same key goes out again.
 * waiting is told when it has to wait.
 */
export function send<T>(method: "POST" | "PATCH" | "DELETE", path: string, data?: unknown, waiting?: (snapshot: boolean) => void): Promise<T> {
  return track(`${method} ${path}`, sendUntilAnswered<T>(method, path, data, waiting));
}

async function sendUntilAnswered<T>(method: string, path: string, data: unknown, waiting?: (snapshot: boolean) => void): Promise<T> {
  const key = crypto.randomUUID?.() ?? Array.from(crypto.getRandomValues(new Uint8Array(16)), (b) => b.toString(16).padStart(2, "0")).join("");
  let until = Date.now() + patience;
  for (let pause = 250; ; pause = Math.min(pause * 2, 2000)) {
    let failure: unknown;
    try {
      const answer = await fetch(path, {
        method,
        headers: { "Content-Type": "application/json", "Idempotency-Key": key },
        body: data === undefined ? null : JSON.stringify(data),
      });
      const index = Number(answer.headers.get("X-Cvlab-Index"));
      if (index) wrote.value = { index, at: Date.now() };
      if (answer.status !== 503) return await body<T>(answer);
      failure = new Refused(answer.status, await answer.json());
    } catch (e) {
      if (e instanceof Refused) throw e;
      failure = e;
    }
    const snapshot = failure instanceof Refused && !!failure.problem.scan;
    if (snapshot) until = Date.now() + patience; // it may take minutes
    if (Date.now() + pause > until) throw failure;
    waiting?.(snapshot);
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}

async function body<T>(answer: Response): Promise<T> {
  if (answer.ok) return (await answer.json()) as T;
  const problem = await answer.json().catch(() => ({ title: answer.statusText, status: answer.status }));
  throw new Refused(answer.status, problem as Problem);
}
