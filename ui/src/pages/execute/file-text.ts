/**
 * Decodes a text file. Also returns the encoding if it was guessed, since legacy code pages are not
 * self-identifying.
 */
export async function textOf(file: Blob): Promise<{ text: string; guess: string }> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const read = (encoding: string) => {
    try {
      return new TextDecoder(encoding, { fatal: true }).decode(bytes);
    } catch {
      return null;
    }
  };
  const [a, b] = bytes;
  const sure = a === 0xff && b === 0xfe ? "utf-16le" : a === 0xfe && b === 0xff ? "utf-16be" : "utf-8";
  const text = read(sure);
  if (text !== null) return { text, guess: "" };
  const korean = usual(bytes) ? read("euc-kr") : null;
  return korean !== null ? { text: korean, guess: "CP949" } : { text: read("windows-1252") ?? "", guess: "Windows-1252" };
}

/** Whether most non-ASCII bytes would decode to common Hangul, as in spec.Decode. */
function usual(bytes: Uint8Array): boolean {
  let hangul = 0;
  let other = 0;
  for (let i = 0; i < bytes.length; i++) {
    const c = bytes[i]!;
    if (c < 0x80) continue;
    if (c >= 0xb0 && c <= 0xc8 && (bytes[i + 1] ?? 0) >= 0xa1) hangul++;
    else other++;
    i++;
  }
  return hangul > 0 && hangul >= 2 * other;
}
