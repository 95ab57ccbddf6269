import type uPlot from "uplot";
import { colorName, dash, resolve } from "./colors";
import type { Trace } from "./data";

/** Gives the person a file. */
export function save(name: string, data: Blob): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(data);
  link.download = name.replace(/[^\p{L}\p{N}._-]+/gu, "_");
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Rows as CSV. Text that a spreadsheet would take for a formula is told to be text. */
export function csv(rows: readonly (readonly (string | number | null | undefined)[])[]): string {
  return rows.map((row) => row.map((cell) => {
    if (typeof cell === "number") return String(cell);
    const text = /^[=+\-@\t\r]/.test(cell ?? "") ? `'${cell}` : (cell ?? "");
    return /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  }).join(",")).join("\r\n") + "\r\n";
}

/** Saves a chart as a picture with its title and the names of its lines. */
export function savePNG(title: string, u: uPlot, traces: readonly Trace[]): void {
  const from = u.ctx.canvas;
  const scale = from.width / u.width;
  const named = traces.length > 1 ? traces : [];
  const each = 18;
  const to = document.createElement("canvas");
  to.width = from.width;
  to.height = from.height + (34 + named.length * each) * scale;
  const [paper, ink, ...colors] = resolve(u.root, ["var(--surface)", "var(--text)", ...named.map((x) => colorName(x.line.color))]) as [string, string, ...string[]];
  const ctx = to.getContext("2d")!;
  ctx.fillStyle = paper;
  ctx.fillRect(0, 0, to.width, to.height);
  ctx.drawImage(from, 0, 28 * scale);
  ctx.scale(scale, scale);
  const family = getComputedStyle(u.root).fontFamily;
  ctx.fillStyle = ink;
  ctx.font = `600 13px ${family}`;
  ctx.fillText(title, 12, 19);
  ctx.font = `12px ${family}`;
  named.forEach((x, i) => {
    const y = u.height + 40 + i * each;
    ctx.strokeStyle = colors[i]!;
    ctx.lineWidth = 2;
    ctx.setLineDash(dash(x.line.color));
    ctx.beginPath();
    ctx.moveTo(12, y - 4);
    ctx.lineTo(36, y - 4);
    ctx.stroke();
    ctx.fillText(x.line.name, 44, y);
  });
  to.toBlob((data) => data && save(`${title}.png`, data));
}
