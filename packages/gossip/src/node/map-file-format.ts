import { crc32 } from 'node:zlib';
import { EngramError } from '@engram/kernel';
import { readTree } from '../core/map-trees.js';

/**
 * The file of a map is text: a header, then one line per change with the CRC-32 of its JSON. A line has the whole record, so
 * the last line of a key counts. Empty lines have no content; one ends what was written for each sync.
 *
 * ```text
 * engram-gossip 1 "flags"
 * 5b3c0a1e ["records","dark-mode",{"on":true}]
 * ```
 *
 * Format 2 adds the trees of creations, a line with the actor, and deltas, which follow their record under the tree `<tree>+`.
 * A file has it only once the map uses one of these, or has the option `saveDeltas` or `collectDeletes`.
 *
 * Format 3 is that of a map without a merge. It has other trees, and all lines of a key are merged.
 */
export type StoredRecord = readonly [tree: string, key: string, record: unknown];

export type Format = 1 | 2 | 3;
/** In the place of a tree. The key of this line is the actor, and its record lists the actor's peers. The last one counts. */
export const actorLine = 'actor';

const format: Format = 3;
const checksumLength = 8;
const sectorBytes = 512;

export const endOfWrite = '\n';
const betweenWrites = `\n${endOfWrite}`;

export const headerOf = (name: string, used: Format): string => `engram-gossip ${used} ${JSON.stringify(name)}\n`;

/** @param text The JSON of the record. */
export function lineOf(tree: string, key: string, text: string): string {
  const json = `["${tree}",${JSON.stringify(key)},${text}]`;
  return `${checksumOf(json)} ${json}\n`;
}

/**
 * The lines of a file that has one of these formats. A crash can cut off the last line, and a power cut can leave a hole in the
 * last write. What follows was then not reported as saved, and is left out.
 *
 * @throws EngramError `store_damaged` for any other damage, and for a file that is not that of this map; `invalid_options` for
 *   the file of the other kind of map
 */
export function* linesOf(
  content: Buffer,
  formats: readonly Format[],
  name: string,
  path: string,
): Iterable<StoredRecord> {
  const first = content.subarray(0, content.indexOf('\n') + 1);
  const header = `${first.toString().trim()}\n`;
  const found = ([1, 2, 3] as const).find((known) => header === headerOf(name, known));
  if (found === undefined) throw foreign(content, name, path);
  if (!formats.includes(found)) throw otherKind(found, path);
  for (let at = first.length, line = 2; at < content.length; line++) {
    const end = content.indexOf('\n', at);
    const text = trimEnd(content.subarray(at, end < 0 ? undefined : end));
    // Without its end, a line may still be whole, or have a damaged byte in the place of the line break.
    const record = recordOf(text) ?? (end < 0 ? recordOf(content.subarray(at, -1)) : undefined);
    if (record) yield record;
    if (end < 0) break;
    const isDamaged = !record && text.length > 0;
    if (isDamaged && hasHole(content, at, end) && isInLastWrite(content, at)) break;
    if (isDamaged)
      throw new EngramError('store_damaged', `Line ${line} of ${path} is damaged.`, {
        hint: 'Keep a copy, and delete the file, or that line and any with ["actor". The map gets from its peers what they have.',
      });
    at = end + 1;
  }
}

/** Whether a line has sectors that never reached the disk. They read as zeros, as does the rest of the sector where a write began. */
function hasHole(content: Buffer, lineStart: number, lineEnd: number): boolean {
  const start = content.indexOf(0, lineStart);
  if (start < 0 || start > lineEnd) return false;
  const end = start + content.subarray(start).findIndex((byte) => byte !== 0);
  return (start === lineStart || start % sectorBytes === 0) && end % sectorBytes === 0;
}

/** A write begins only after the sync of the one before. The first one is synced before the file gets its name. */
function isInLastWrite(content: Buffer, at: number): boolean {
  const next = content.indexOf(betweenWrites, at);
  const isLast = next < 0 || next + betweenWrites.length === content.length;
  return isLast && content.subarray(0, at).includes(betweenWrites);
}

/** The latest record of each key of a map with a merge, and its later deltas. */
export function recordsOf(content: Buffer, name: string, path: string): Iterable<StoredRecord> {
  const records = new Map<string, StoredRecord[]>();
  for (const record of linesOf(content, [1, 2], name, path)) {
    const { tree = actorLine, isDelta } = readTree(record[0]) ?? {};
    if (isDelta) records.get(`${tree} ${record[1]}`)?.push(record);
    else records.set(`${tree} ${record[1]}`, [record]);
  }
  return [...records.values()].flat();
}

/** Users delete lines from the file, and their editors may add carriage returns and spaces. */
function trimEnd(line: Buffer): Buffer {
  return line.subarray(0, line.findLastIndex((byte) => byte !== 0x0d && byte !== 0x20 && byte !== 0x09) + 1);
}

const checksumOf = (json: string | Buffer): string => crc32(json).toString(16).padStart(checksumLength, '0');

function recordOf(line: Buffer): StoredRecord | undefined {
  const json = line.subarray(checksumLength + 1);
  if (line.toString('latin1', 0, checksumLength + 1) !== `${checksumOf(json)} `) return undefined;
  try {
    const record = JSON.parse(json.toString()) as StoredRecord;
    return record.length === 3 && (record[0] === actorLine || readTree(record[0])) && typeof record[1] === 'string'
      ? record
      : undefined;
  } catch {
    return undefined;
  }
}

function otherKind(found: Format, path: string): EngramError {
  const kinds = found === 3 ? 'without a merge, and this map has one' : 'with a merge, and this map has none';
  return new EngramError('invalid_options', `${path} belongs to a map ${kinds}.`, {
    hint: 'Give the new map another name, and copy the keys that it needs from the old one.',
  });
}

function foreign(content: Buffer, name: string, path: string): EngramError {
  const found = Number(/^engram-gossip (\d+) /.exec(content.toString('latin1', 0, 32))?.[1]);
  return found > format
    ? new EngramError('store_damaged', `${path} has format ${found}, and this release reads format ${format}.`, {
        hint: 'Open it with the release that wrote it.',
      })
    : new EngramError('store_damaged', `${path} is not the file of the shared map ${name}.`, {
        hint: 'Move the file away, or give the map another directory or name.',
      });
}
