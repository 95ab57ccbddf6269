/**
 * Decodes UTF-8, or UTF-16 with a byte order mark. invalidLine is the number of the first line
 * that is neither, or 0. NUL counts as invalid, as in spec.InvalidLine.
 */
export async function textOf(file: Blob): Promise<{ text: string; invalidLine: number }> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const [a, b] = bytes;
  const text = new TextDecoder(a === 0xff && b === 0xfe ? "utf-16le" : a === 0xfe && b === 0xff ? "utf-16be" : "utf-8").decode(bytes);
  return { text, invalidLine: text.split("\n").findIndex((line) => line.includes("\ufffd") || line.includes("\0")) + 1 };
}
