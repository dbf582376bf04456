/** Keys of objects and indexes of arrays, from the root of a file. */
export type Path = readonly (string | number)[];

export type Table = Record<string, unknown>;

/** A file format. Each edit changes one value and leaves the rest of the text as it is. */
export interface Syntax {
  /** The text of a file that has no settings. */
  readonly empty: string;
  /** Whether a text is only comments, in a format where that is no document. */
  lacksDocument?(text: string): boolean;
  /** @throws SyntaxError that names the line */
  read(text: string): Table;
  /** Replaces the value of a key, or adds the key with the objects around it that are missing. */
  set(text: string, path: Path, value: unknown): string;
  /** Adds a last item to an array, which may be missing. */
  append(text: string, path: Path, item: Table): string;
  /** Removes a value that exists. */
  remove(text: string, path: Path): string;
}

export function isTable(value: unknown): value is Table {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);
}

export function valueAt(root: unknown, path: Path): unknown {
  return path.reduce((value, key) => (value as Table | null | undefined)?.[key], root);
}

/** The value inside the objects that the path names. */
export function nested(path: Path, value: unknown): unknown {
  return path.reduceRight((inner, key) => ({ [key]: inner }), value);
}

export function lineEndingOf(text: string): string {
  return /\r?\n/.exec(text)?.[0] ?? '\n';
}
