// The one event stream of a browser, shared by its tabs: browsers open six connections to a site at most, and each tab's own
// stream would hold one of them for ever.
import type { Hello } from "../api.gen";
import { Stream, type News } from "./stream";

const ports = new Set<MessagePort>();
/** What a tab that comes later must know: the newest of each machine, of the cluster and of the connection. */
const newest = new Map<string, News>();

let stream: Stream | undefined;

function tell(news: News): void {
  const key = news.kind === "link" ? "link" : news.name === "device" ? `device ${(news.data as { id: string }).id}` : news.name;
  if (key !== "experiment") newest.set(key, news); // tabs ask for lists themselves
  for (const port of ports) port.postMessage(news);
}

/** Gives a replayed hello the stream's current index, since that is where a new tab's events begin. */
function replayed(news: News): News {
  if (news.kind !== "event" || news.name !== "hello") return news;
  return { ...news, data: { ...(news.data as Hello), index: Number(stream?.last) } };
}

addEventListener("connect", (e) => {
  const port = (e as MessageEvent).ports[0]!;
  ports.add(port);
  port.onmessage = (m: MessageEvent<string>) => {
    if (m.data === "wake") stream?.wake();
    if (m.data === "bye") ports.delete(port);
    if (m.data === "hello") {
      ports.add(port); // back from the browser's cache of pages
      if (!newest.has("link")) port.postMessage({ kind: "link", link: { state: "connecting", tries: 0, heard: 0 } } satisfies News);
      for (const news of newest.values()) port.postMessage(replayed(news));
    }
    if (ports.size === 0) {
      stream?.close();
      stream = undefined;
      newest.clear();
    } else {
      stream ??= new Stream(tell);
    }
  };
});
