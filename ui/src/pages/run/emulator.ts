// The terminal emulator and its connection. This module is large, and loads when a shell opens.
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";

/** A terminal on the page. It keeps its screen when the connection has ended. */
export interface Emulator {
  focus(): void;
  /** Hangs up the shell and removes the terminal. */
  dispose(): void;
}

interface Options {
  /** The path and query of the shell's WebSocket. */
  path: string;
  label: string;
  opened: () => void;
  /** Receives the shell's exit code, or null if the connection ended without one. */
  ended: (code: number | null) => void;
}

/** The size of one message of input, in bytes. A paste may be larger than the node accepts at once. */
const maxMessage = 16 << 10;
/** Output beyond this many undrawn bytes is dropped, because a WebSocket cannot be paused. */
const maxBacklog = 8 << 20;

const theme = { background: "#0e1113", foreground: "#e6eaed", cursor: "#e6eaed", selectionBackground: "#2a437a" };

/**
 * Replaces document.createElement while a terminal exists. xterm.js does not support a content
 * security policy: it adds style elements, and sets the style attribute of colored text.
 */
function createElement(tag: string, options?: ElementCreationOptions): HTMLElement {
  const element = Document.prototype.createElement.call(document, tag, options);
  if (tag === "style") element.nonce = document.querySelector<HTMLMetaElement>('meta[name="csp-nonce"]')!.content;
  if (tag === "span") {
    element.setAttribute = (name: string, value: string): void => {
      if (name === "style") element.style.cssText = value;
      else Element.prototype.setAttribute.call(element, name, value);
    };
  }
  return element;
}

/** Shows a terminal in parent, and connects it to a new shell. xterm.css must be loaded. */
export function connect(parent: HTMLElement, o: Options): Emulator {
  Terminal.strings.promptLabel = o.label;
  const terminal = new Terminal({
    theme, fontSize: 13, scrollback: 10_000, minimumContrastRatio: 4.5,
    fontFamily: getComputedStyle(parent).getPropertyValue("--mono"),
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  // The documentOverride option would be cleaner, but the rows and the scrollbar ignore it.
  Object.defineProperty(document, "createElement", { value: createElement, configurable: true });
  terminal.open(parent);
  fit.fit();
  const resizes = new ResizeObserver(() => parent.clientHeight > 0 && fit.fit());
  resizes.observe(parent);
  // The browser keeps the keys that copy, paste and leave the terminal.
  const mac = navigator.platform.startsWith("Mac");
  terminal.attachCustomKeyEventHandler((e) => {
    const clipboard = e.ctrlKey && !e.altKey && !mac && (e.code === "KeyV" || (e.code === "KeyC" && terminal.hasSelection()));
    return !clipboard && !(e.key === "Tab" && e.shiftKey);
  });

  const socket = new WebSocket(`${location.origin.replace("http", "ws")}${o.path}&rows=${terminal.rows}&columns=${terminal.cols}`, "cvlab.terminal.1");
  socket.binaryType = "arraybuffer";
  let code: number | null = null;
  let backlog = 0;
  const resize = (): void => {
    if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify({ rows: terminal.rows, columns: terminal.cols }));
  };
  const send = (data: Uint8Array<ArrayBuffer>): void => {
    for (let at = 0; at < data.length && socket.readyState === WebSocket.OPEN; at += maxMessage) socket.send(data.subarray(at, at + maxMessage));
  };
  terminal.onResize(resize);
  terminal.onData((text) => send(new TextEncoder().encode(text)));
  terminal.onBinary((text) => send(Uint8Array.from(text, (c) => c.charCodeAt(0))));
  socket.onopen = (): void => {
    resize(); // the size may have changed while it connected
    o.opened();
  };
  socket.onmessage = ({ data }: MessageEvent<string | ArrayBuffer>): void => {
    if (typeof data === "string") {
      code = (JSON.parse(data) as { exit?: { code: number } }).exit?.code ?? code;
    } else if (backlog < maxBacklog) {
      backlog += data.byteLength;
      terminal.write(new Uint8Array(data), () => (backlog -= data.byteLength));
    }
  };
  socket.onclose = (): void => {
    terminal.options.disableStdin = true;
    o.ended(code);
  };
  return {
    focus: () => terminal.focus(),
    dispose(): void {
      socket.onopen = socket.onmessage = socket.onclose = null;
      socket.close();
      resizes.disconnect();
      terminal.dispose();
      Reflect.deleteProperty(document, "createElement");
    },
  };
}
