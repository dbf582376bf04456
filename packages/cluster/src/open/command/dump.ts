/**
 * A dump has one line of JSON for each key, between a header and a count. A value is MessagePack in base64, and `expiresAt` is in
 * milliseconds since 1970, by the clocks of the nodes. `lastToken` is at or above every fencing token so far. `sha256` covers
 * the lines before it and `lastToken`, each with a line feed. A dump of release 0.5.0 lacks these two.
 *
 * ```text
 * {"dump":"engram-store","version":1}
 * {"store":"carts","key":"ann","value":"o3RlYQ==","expiresAt":1767225600000}
 * {"keys":1,"lastToken":1767225000000000,"sha256":"…"}
 * ```
 */
import { createHash } from 'node:crypto';
import { open, rm, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { EngramError, type SpaceId } from '@engram/kernel';
import { isWellFormed } from '@engram/kernel/internal/core';
import { replaceFile, syncDirectory } from '@engram/kernel/internal/node';
import { partitionOf } from '@engram/placement/internal/core';
import { anyVersion, type Result } from '../../core/store/commands.js';
import { intoReserve, raisedVersionMax, raisesVersions } from '../../core/store/restoring.js';
import { never, type Binary } from '../../core/store/rows.js';
import { versionAt } from '../../core/store/versions.js';
import { RowScan } from '../../node/store/row-scan.js';
import { requestOf } from '../../node/store/store-caller.js';
import { packedBytesMax, unpackValue } from '../../node/store/store-values.js';
import type { Client } from '../client/client.js';
import { lockPrefix } from '../protocol/messages.js';

const header = { dump: 'engram-store', version: 1 };
const callMs = 30_000;
const [writesAtOnce, bytesAtOnce] = [2_048, 8 * 1024 * 1024];
/** For the tokens that a store has granted since its dump, if its versions are ahead of the clock. A recovery skips as many. */
const skippedTokens = 2 ** 26;

interface DumpedRow {
  readonly store: string;
  readonly key: string;
  readonly value: Binary;
  readonly expiresAt: number | undefined;
}

const textOf = (bytes: Binary): string => Buffer.from(bytes, 'latin1').toString();
const binaryOf = (text: string): Binary => Buffer.from(text).toString('latin1');
/** No shell or editor changes ASCII when it converts between encodings. */
const asciiJson = (value: object): string =>
  JSON.stringify(value).replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

async function clockOf(client: Client): Promise<() => number> {
  const offset = (await client.timeOfDay()) - performance.now();
  return () => offset + performance.now();
}

/** Tokens are versions. Resolves to the last version of each partition. */
function raiseVersions({ storePorts: { caller, partitions } }: Client, above: number): Promise<number[]> {
  const request = requestOf('time', '', raisesVersions, above);
  return Promise.all(
    Array.from({ length: partitions }, async (_, at) => (await caller.call(at, request, callMs)).version),
  );
}

/** The rows of all stores. Locks are left out, because they belong to running processes. */
export async function* rowsOf(client: Client): AsyncIterable<readonly DumpedRow[]> {
  const timeOfDay = await clockOf(client);
  for (const scan = new RowScan(client.storePorts, '', callMs); !scan.isDone;)
    yield (await scan.next()).flatMap(({ rows, now }) =>
      rows
        .filter(({ key }) => !key.startsWith(lockPrefix))
        .map(({ key, value, expiresAt }) => ({
          store: textOf(key.slice(1, 1 + key.charCodeAt(0))),
          key: textOf(key.slice(1 + key.charCodeAt(0))),
          value,
          expiresAt: expiresAt < never ? Math.ceil(timeOfDay() + expiresAt - now) : undefined,
        })),
    );
}

export async function* dumpLines(client: Client): AsyncIterable<readonly string[]> {
  let keys = 0;
  const hash = createHash('sha256');
  const hashed = (lines: readonly string[]): readonly string[] => (hash.update(`${lines.join('\n')}\n`), lines);
  yield hashed([JSON.stringify(header)]);
  for await (const rows of rowsOf(client)) {
    keys += rows.length;
    if (rows.length > 0)
      yield hashed(
        rows.map((row) => asciiJson({ ...row, value: Buffer.from(row.value, 'latin1').toString('base64') })),
      );
  }
  const lastToken = Math.max(versionAt(await client.timeOfDay()), ...(await raiseVersions(client, 0)));
  yield [JSON.stringify({ keys, lastToken, sha256: hash.update(`${lastToken}\n`).digest('hex') })];
}

/** An earlier file is replaced only by a whole dump. Resolves to the number of keys. */
export async function dumpToFile(client: Client, path: string): Promise<number> {
  if ((await stat(path).catch(() => undefined))?.isFile() === false) throw noFile(path);
  const partial = `${path}.${process.pid}.partial`;
  const file = await open(partial, 'w', 0o600).catch(cannot('write', path));
  let count = 0;
  try {
    for await (const lines of dumpLines(client)) {
      await file.appendFile(`${lines.join('\n')}\n`);
      count += lines.length;
    }
    await file.sync();
    await file.close();
    await replaceFile(partial, path);
    await syncDirectory(dirname(path));
    return count - 2;
  } finally {
    await file.close();
    await rm(partial, { force: true });
  }
}

/** Checks the whole file, and only then writes. After a failure it can be run again. */
export async function restore(
  client: Client,
  path: string,
  overwrites: boolean,
): Promise<Record<'restored' | 'expired' | 'present', number>> {
  if (!(await stat(path).catch(cannot('read', path))).isFile()) throw noFile(path);
  const lastToken = await readDump(path, () => undefined);
  const { caller, partitions } = client.storePorts;
  const timeOfDay = await clockOf(client);
  const tokensAbove = Math.max(lastToken + skippedTokens, versionAt(timeOfDay()));
  await raiseVersions(client, tokensAbove);
  const counts = { restored: 0, expired: 0, present: 0 };
  async function write({ store, key, value, expiresAt }: DumpedRow): Promise<void> {
    const ttlMs = expiresAt === undefined ? never : expiresAt - timeOfDay();
    if (ttlMs <= 0) return void counts.expired++;
    const stored = String.fromCharCode(Buffer.byteLength(store)) + binaryOf(store + key);
    const partition = partitionOf(key as SpaceId, partitions);
    const set = async (ifVersion: number): Promise<Result['outcome']> =>
      (await caller.call(partition, requestOf('set', stored, value, ifVersion, ttlMs), callMs)).outcome;
    const [plain, reserved] = overwrites ? [anyVersion, intoReserve.always] : [0, intoReserve.ifAbsent];
    let outcome = await set(plain);
    if (outcome === 'full') outcome = await set(reserved);
    if (outcome !== 'full') return void counts[outcome === 'done' ? 'restored' : 'present']++;
    throw new EngramError('capacity_exhausted', `The store is full after about ${counts.restored} keys of ${path}.`, {
      hint: 'Raise storeBytesMax on all nodes, and restore again.',
    });
  }
  const rows: DumpedRow[] = [];
  let bytes = 0;
  const flush = (): Promise<unknown> => ((bytes = 0), Promise.all(rows.splice(0).map(write)));
  await readDump(
    path,
    (row) => (rows.push(row) >= writesAtOnce || (bytes += row.value.length) >= bytesAtOnce) && flush(),
  );
  await flush();
  return counts;
}

/** Resolves to the last token, or to 0 if the dump names none. */
async function readDump(path: string, take: (row: DumpedRow) => unknown): Promise<number> {
  const file = await open(path).catch(cannot('read', path));
  const hash = createHash('sha256');
  let [number, keys, lastToken, part] = [0, 0, 0, 'header' as 'header' | 'rows' | 'end'];
  const refusal = (why: string): EngramError =>
    new EngramError('invalid_argument', `${path}, line ${number}: ${why}.`, {
      hint: 'Nothing was restored. Use the whole, uncompressed file that `engram-cluster dump FILE` has written.',
    });
  try {
    // Windows PowerShell redirects output as UTF-16.
    const isUtf16 = (await file.read(Buffer.alloc(2), 0, 2, 0)).buffer.readUInt16LE() === 0xfeff;
    for await (const text of file.readLines({ start: 0, encoding: isUtf16 ? 'utf16le' : 'utf8' })) {
      number++;
      if (text.trim() === '') continue;
      const line = parsed(text.trim());
      if (part === 'header') {
        if (line['dump'] !== header.dump) throw refusal('this is not a dump');
        if (line['version'] !== header.version) throw refusal('this dump needs a newer release');
        part = 'rows';
      } else if (part === 'end') throw refusal('something follows the end of the dump');
      else if ('keys' in line) {
        if (line['keys'] !== keys) throw refusal(`the dump has ${keys} keys in place of ${line['keys']}`);
        lastToken = (line['lastToken'] ?? 0) as number;
        if ('sha256' in line && line['sha256'] !== hash.update(`${lastToken}\n`).digest('hex'))
          throw refusal('the dump does not match its checksum. If you have edited it, remove "sha256" from this line');
        if (!Number.isInteger(lastToken) || lastToken + skippedTokens > raisedVersionMax)
          throw refusal('this line is damaged');
        part = 'end';
      } else {
        const row = rowOf(line);
        if (!row) throw refusal('this line is damaged');
        keys++;
        await take(row);
      }
      if (part === 'rows') hash.update(`${text.trim()}\n`);
    }
    if (part !== 'end') throw refusal('the dump is cut short');
    return lastToken;
  } finally {
    await file.close();
  }
}

function parsed(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

function rowOf({ store, key, value: base64, expiresAt }: Record<string, unknown>): DumpedRow | undefined {
  const fits = (text: unknown, bytesMax: number): text is string =>
    typeof text === 'string' && isWellFormed(text) && Buffer.byteLength(text) <= bytesMax;
  if (!fits(store, 255) || !fits(key, 1_024) || typeof base64 !== 'string' || !Number.isFinite(expiresAt ?? 0))
    return undefined;
  try {
    const value = Buffer.from(base64, 'base64').toString('latin1');
    if (unpackValue(value) === undefined || value.length > packedBytesMax) return undefined;
    return { store, key, value, expiresAt: (expiresAt ?? undefined) as number | undefined };
  } catch {
    return undefined;
  }
}

function cannot(verb: 'read' | 'write', path: string): (cause: NodeJS.ErrnoException) => never {
  return (cause) => {
    const missing = verb === 'read' ? 'it does not exist' : 'its directory does not exist';
    const why = cause.code === 'ENOENT' ? missing : (getSystemErrorMap().get(cause.errno!)?.[1] ?? cause.message);
    throw new EngramError('invalid_argument', `Cannot ${verb} ${resolve(path)}: ${why}.`, {
      cause,
      hint:
        verb === 'read'
          ? 'Nothing was restored. Name a readable file that `engram-cluster dump FILE` has written.'
          : 'Name a file in a writable directory, or none for standard output.',
    });
  };
}

const noFile = (path: string): EngramError =>
  new EngramError('invalid_argument', `${path} is not a regular file.`, { hint: 'Name a file.' });
