import { track } from "../pending";

const linked = new Map<string, Promise<void>>();

/** Links a style sheet once. After a failure, the next call tries again. */
export function loadStyles(href: string): Promise<void> {
  const loaded = linked.get(href) ?? new Promise<void>((resolve, reject) => {
    const link = Object.assign(document.createElement("link"), { rel: "stylesheet", href });
    link.onload = () => resolve();
    link.onerror = () => {
      link.remove();
      linked.delete(href);
      reject(new Error(`load ${href}`));
    };
    document.head.append(link);
  });
  linked.set(href, loaded);
  return track(href, loaded);
}
