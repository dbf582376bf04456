/** The file that names the era of a recovered node. It is written before the first vote of that era, and counts only with it. */
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { EngramError } from '@engram/kernel';
import { isDiskFull } from '@engram/kernel/internal/node';
import type { LogFileSystem } from '@engram/replication';
import { readText, writeDurably } from '../storage/durable-file.js';
import { rebuildHint } from '../storage/replica-record-codec.js';

const name = 'recovery.json';

const checksumFormat = 5;
const checksumOf = (era: number, before: number): number => crc32(`${era} ${before}`);

/** @throws EngramError `store_damaged` */
export async function readEra(directory: string, files: LogFileSystem, votedVersion: () => number): Promise<number> {
  const path = join(directory, name);
  const text = await readText(path, files);
  if (text === undefined) return 0;
  try {
    const { era, before, checksum } = JSON.parse(text);
    if (![era, before].every(Number.isSafeInteger)) throw new TypeError('it lacks the numbers `era` and `before`');
    if (checksum !== undefined && checksum !== checksumOf(era, before)) throw new TypeError('its checksum is wrong');
    return votedVersion() >= era ? era : before;
  } catch (cause) {
    if (cause instanceof EngramError) throw cause;
    throw new EngramError('store_damaged', `${path} is damaged: ${(cause as Error).message}`, {
      hint: rebuildHint,
      cause,
    });
  }
}

export function writeEra(
  directory: string,
  files: LogFileSystem,
  era: number,
  before: number,
  format = 1,
): Promise<void> {
  const checksum = format >= checksumFormat ? checksumOf(era, before) : undefined;
  return writeDurably(join(directory, name), `${JSON.stringify({ era, before, checksum })}\n`, files).catch(
    (cause: Error) => {
      if (!isDiskFull(cause)) throw cause;
      throw new EngramError('disk_full', `the disk of ${directory} is full`, { cause });
    },
  );
}
