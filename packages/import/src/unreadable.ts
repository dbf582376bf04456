/** Input from which nothing can be read gets one error that names the cause. */
import { EngramError } from '@engram/kernel';

export const readableForms = 'Import reads JSON, JSON Lines, CSV, Markdown and transcripts; --from names the form.';

export class Unreadable extends EngramError {
  /** @param cause Continues a sentence that begins with the name, such as `is a PDF document`. */
  constructor(name: string, cause: string, hint = readableForms) {
    super('unsupported_media_type', `${name} ${cause}`, { hint });
  }
}

export class WrongEncoding extends Unreadable {
  /** @param isAsciiBefore Whether the lines before it have only ASCII. */
  constructor(name: string, encoding: string, line: number, isAsciiBefore: boolean) {
    const isMixed = encoding === 'utf-8' && !isAsciiBefore;
    super(name, `is not ${encoding.toUpperCase()} in line ${line}`, isMixed ? mixedAdvice : encodingAdvice);
  }
}

const encodingAdvice =
  "Save it as UTF-8, or name its encoding. That of Excel's files depends on the language, and a wrong one stores wrong letters: " +
  '--encoding windows-1252 for Western Europe and the Americas, windows-1250 for Central Europe, windows-1251 for Cyrillic, ' +
  'windows-1253 for Greek, windows-1254 for Turkish, windows-1257 for Baltic, shift_jis for Japanese, gbk for Chinese, and so on. ' +
  'Check the letters with --dry-run. UTF-16 without a byte order mark needs --encoding utf-16le.';
const mixedAdvice =
  'The lines before it are UTF-8, so correct that line. Use --encoding only if the whole file has another encoding.';
const saveAsCsv = 'Save the sheet as CSV, and import that.';
const saveAsText = 'Save it as Markdown or plain text, and import that.';
const unpack = 'Unpack it, and import the file inside.';

/** Matched against the first bytes, read as Latin-1. The first match counts. */
const signatures: readonly (readonly [RegExp, string, string?])[] = [
  [/^\x1f\x8b/, 'is compressed with gzip', 'Unpack it first: gunzip -c FILE | engram import -'],
  [/^(\x28\xb5\x2f\xfd|\xfd7zXZ|BZh\d1AY&SY|7z\xbc\xaf)/, 'is compressed', unpack],
  [/^PK\x03\x04.*conversations[-\d]*\.json/s, 'is a zip archive', 'Unpack it, and import its folder.'],
  [/^PK\x03\x04.*(xl\/|opendocument\.spreadsheet)/s, 'is a spreadsheet (.xlsx or .ods)', saveAsCsv],
  [/^PK\x03\x04.*(word\/|opendocument\.text)/s, 'is a document of a word processor', saveAsText],
  [
    /^PK(\x03\x04|\x05\x06)/,
    'is a zip archive',
    `${unpack} Of an export of ChatGPT or Claude, import the folder; of a backup of OpenMemory, memories.json.`,
  ],
  [/^.{257}ustar[\0 ].*\0/s, 'is a tar archive', unpack],
  [/^\xd0\xcf\x11\xe0/, 'is an Office file (.xls or .doc)', 'Save it as CSV or plain text, and import that.'],
  [/^SQLite format 3\0/, 'is an SQLite database', 'Export its table first: sqlite3 -csv -header FILE "select …"'],
  [/^%PDF-/, 'is a PDF document', saveAsText],
  [/^\{\\rtf/, 'is an RTF document', saveAsText],
  [/^(\x89PNG|\xff\xd8\xff|GIF8[79]a)/, 'is an image'],
  [/^(\xff\xfe\0\0|\0\0\xfe\xff)/, 'is encoded as UTF-32', 'Save it as UTF-8.'],
];

/** @throws Unreadable if the first bytes are those of a known binary format */
export function refuseKnownBinary(name: string, head: Buffer): void {
  const start = head.toString('latin1', 0, 65_536);
  const found = signatures.find(([signature]) => signature.test(start));
  if (found !== undefined) throw new Unreadable(name, found[1], found[2]);
}

/** @throws Unreadable if control characters are all over the start. A few damaged lines do not count. */
export function refuseOtherBinary(name: string, head: Buffer): void {
  const start = head.toString('latin1', 0, 8_192);
  const controls = /[\0-\x08\x0e-\x1a\x1c-\x1f]/g;
  const lines = start.split(/[\r\n]+/).filter((line) => line !== '');
  const damaged = lines.filter((line) => line.search(controls) !== -1);
  if (2 * damaged.length > lines.length && 50 * start.match(controls)!.length > start.length)
    throw new Unreadable(
      name,
      'is binary data, or UTF-16 without a byte order mark',
      'UTF-16 needs --encoding utf-16le, or rarely utf-16be.',
    );
}

/** Why a file of a folder failed. Throws an error that is not the fault of the file. */
export function reasonOf(error: unknown): string {
  if (error instanceof WrongEncoding) return `${error.message}. ${error.hint}`;
  if (error instanceof Unreadable) return error.message;
  if (error instanceof Error && 'syscall' in error) return `cannot be read: ${error.message}`;
  throw error;
}
