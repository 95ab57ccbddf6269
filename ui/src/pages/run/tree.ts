import type { RunFile } from "../../api.gen";

/** A file or a folder of a run. A folder has the total size and the newest time of its files. */
export interface Entry {
  /** The full path. That of a folder ends with a slash. */
  path: string;
  /** The path below the parent. A folder that has only one subfolder is joined with it. */
  name: string;
  size: number;
  modified: number;
  count: number;
  file?: RunFile;
  children: Entry[];
}

/** An entry as a row of the table. */
export interface Row extends Entry {
  depth: number;
  open: boolean;
}

const natural = new Intl.Collator("en", { numeric: true }).compare;

/**
 * Returns the top-level entries of the files. Each folder lists its subfolders first, and is sorted
 * by a column, which has a "-" prefix for descending order.
 */
export function treeOf(files: readonly RunFile[], sort: string): Entry[] {
  const folders = new Map<string, Entry>();
  const add = (path: string, file?: RunFile): Entry => {
    const cut = path.lastIndexOf("/", path.length - 2) + 1;
    const entry: Entry = { path, name: path.slice(cut), size: file?.size ?? 0, modified: file ? Date.parse(file.modified_at) : 0, count: file ? 1 : 0, children: [], ...(file && { file }) };
    if (!file) folders.set(path, entry);
    if (path) (folders.get(path.slice(0, cut)) ?? add(path.slice(0, cut))).children.push(entry);
    return entry;
  };
  const root = add("");
  for (const file of files) add(file.path, file);

  const by = sort.replace("-", "");
  const compare = (a: Entry, b: Entry): number => (by === "size" ? a.size - b.size : by === "modified_at" ? a.modified - b.modified : 0) || natural(a.name, b.name);
  const finish = (e: Entry): Entry => {
    if (e.file) return e;
    e.children = e.children.map(finish).sort((a, b) => Number(!!a.file) - Number(!!b.file) || (sort.startsWith("-") ? compare(b, a) : compare(a, b)));
    for (const child of e.children) {
      e.size += child.size;
      e.count += child.count;
      e.modified = Math.max(e.modified, child.modified);
    }
    const only = e.children.length === 1 ? e.children[0]! : undefined;
    return e !== root && only && !only.file ? { ...only, name: e.name + only.name } : e;
  };
  return finish(root).children;
}

/** Returns the rows of a tree, without the contents of closed folders. */
export function rowsOf(entries: readonly Entry[], isOpen: (folder: Entry) => boolean, depth = 0, rows: Row[] = []): Row[] {
  for (const entry of entries) {
    const open = !entry.file && isOpen(entry);
    rows.push({ ...entry, depth, open });
    if (open) rowsOf(entry.children, isOpen, depth + 1, rows);
  }
  return rows;
}
