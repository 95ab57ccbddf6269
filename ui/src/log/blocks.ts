/** Size of a piece of output in bytes, as the server counts lines in (LogBlock of the API). */
export const blockSize = 64 * 1024;

/** So many pieces are held at most, 16 MiB; output may be endless. */
const mostLoaded = 256;

/** Of a longer line, only its beginning and its end are looked at; bytes. */
const mostLine = 8 * 1024;

const newline = 10;

interface Block {
  data: Uint8Array;
  /** Bytes that are filled. */
  size: number;
}

/**
 * The lines of an output of any length: how many each piece has is known for all, their text for a few. Lines count from 0.
 */
export class Blocks {
  /** Bytes that are counted. */
  size = 0;
  /** Newlines in them. */
  newlines = 0;
  #open = false;
  /** Newlines before each block. */
  #before: number[] = [];
  #loaded = new Map<number, Block>(); // least recently used first

  /** Lines there are; the last one may be unfinished, and is none while it is empty. */
  get lines(): number {
    return this.newlines + (this.#open ? 1 : 0);
  }

  /** Forgets everything, so that the output is counted again. */
  clear(): void {
    this.size = this.newlines = 0;
    this.#open = false;
    this.#before = [];
    this.#loaded.clear();
  }

  /** Takes counts of the server, from the beginning of a block on; they replace what was known from there. */
  count(from: number, next: number, counts: readonly number[]): void {
    const first = from / blockSize;
    this.newlines = this.#before[first] ?? this.newlines;
    this.#before.length = Math.min(this.#before.length, first);
    for (const n of counts) {
      this.#before.push(this.newlines);
      this.newlines += n;
    }
    if (next > this.size) {
      // The last block has grown: what was loaded of it is only its beginning.
      const old = Math.floor(this.size / blockSize);
      if (this.size % blockSize) this.#loaded.delete(old);
    }
    this.size = next;
    this.#open = next > 0; // until the end was seen
  }

  /** Adds what was written after size. */
  append(data: Uint8Array): void {
    for (let at = 0; at < data.length;) {
      const index = Math.floor(this.size / blockSize);
      const start = this.size % blockSize;
      if (start === 0) {
        this.#before[index] = this.newlines;
        this.#keep(index, { data: new Uint8Array(blockSize), size: 0 });
      }
      const part = data.subarray(at, at + blockSize - start);
      const block = this.#loaded.get(index);
      if (block && block.size === start) {
        block.data.set(part, start);
        block.size += part.length;
      }
      this.newlines += countOf(part);
      this.size += part.length;
      at += part.length;
    }
    if (data.length) this.#open = data[data.length - 1] !== newline;
  }

  /** Takes the bytes of a block. */
  load(index: number, bytes: Uint8Array): void {
    const data = new Uint8Array(blockSize);
    data.set(bytes.subarray(0, blockSize));
    this.#keep(index, { data, size: Math.min(bytes.length, blockSize) });
    if (index * blockSize + bytes.length >= this.size && bytes.length) this.#open = bytes[bytes.length - 1] !== newline;
  }

  #keep(index: number, block: Block): void {
    this.#loaded.delete(index);
    this.#loaded.set(index, block);
    if (this.#loaded.size > mostLoaded) this.#loaded.delete(this.#loaded.keys().next().value!);
  }

  /** The text of a line, or the blocks that must be loaded to tell it. cut is how many bytes of a long line are left out, and from is its offset. */
  line(n: number): { text: string; cut: number; from: number } | { missing: number[] } {
    const ends = [n === 0 ? 0 : this.#holding(n), n < this.newlines ? this.#holding(n + 1) : Math.max(0, Math.ceil(this.size / blockSize) - 1)];
    let missing = ends.filter((i) => !this.#whole(i));
    if (missing.length) return { missing };
    const from = n === 0 ? 0 : this.#place(n) + 1;
    const to = n < this.newlines ? this.#place(n + 1) : this.size;
    const cut = Math.max(0, to - from - mostLine);
    const parts = cut ? [[to - mostLine, to], [from, from + mostLine]] as const : [[from, to]] as const;
    missing = parts.flatMap(([a, b]) => this.#within(a, b)).filter((i) => !this.#whole(i));
    if (missing.length) return { missing };
    const text = this.#text(...parts[0]);
    if (!cut) return { text, cut, from };
    const over = text.indexOf("\r"); // of a progress bar only the end counts
    if (over >= 0 && text.slice(over).trim()) return { text: text.slice(over), cut: 0, from };
    return { text: this.#text(...parts[1]!), cut, from };
  }

  #within(from: number, to: number): number[] {
    const out: number[] = [];
    for (let i = Math.floor(from / blockSize); i * blockSize < to; i++) out.push(i);
    return out;
  }

  #whole(index: number): boolean {
    const block = this.#loaded.get(index);
    return !!block && index * blockSize + block.size >= Math.min(this.size, (index + 1) * blockSize);
  }

  /** The block with the nth newline, counted from 1. */
  #holding(n: number): number {
    let low = 0;
    let high = this.#before.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#before[middle]! < n) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Where the nth newline lies; its block is loaded. */
  #place(n: number): number {
    const index = this.#holding(n);
    const { data, size } = this.#loaded.get(index)!;
    let at = -1;
    for (let left = n - this.#before[index]!; left > 0; left--) {
      at = data.indexOf(newline, at + 1);
      if (at < 0 || at >= size) return index * blockSize + size; // the output is not what was counted
    }
    return index * blockSize + at;
  }

  #text(from: number, to: number): string {
    const out = new Uint8Array(to - from);
    for (let at = from; at < to;) {
      const index = Math.floor(at / blockSize);
      const block = this.#loaded.get(index)!;
      this.#keep(index, block); // used again
      const part = block.data.subarray(at % blockSize, Math.min(blockSize, to - index * blockSize));
      out.set(part, at - from);
      at += part.length;
    }
    return new TextDecoder().decode(out);
  }
}

function countOf(data: Uint8Array): number {
  let n = 0;
  for (let at = data.indexOf(newline); at >= 0; at = data.indexOf(newline, at + 1)) n++;
  return n;
}
