import { constants, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { systemError } from '../../test/faulty-file-system.js';
import { entryOf } from '../../test/log-fixtures.js';
import { temporaryDirectory } from '../../test/temporary-directory.js';
import { nodeFileSystem, type LogFile } from './file-system.js';
import { SegmentFile } from './segment-file.js';
import { openWriteAheadLog } from './write-ahead-log.js';

function recorded(): { segment: SegmentFile; calls: string[] } {
  const calls: string[] = [];
  const file: LogFile = {
    write: async (bytes) => (calls.push('write'), bytes.length),
    writeDurably: async (bytes) => (calls.push('writeDurably'), bytes.length),
    read: async () => 0,
    dataSync: async () => void calls.push('dataSync'),
    truncate: async () => void calls.push('truncate'),
    close: async () => undefined,
  };
  return { segment: new SegmentFile(file, 0, 100), calls };
}

describe('a segment', () => {
  const group = new Uint8Array(10);

  test('needs no sync after a write into space that is preallocated and synced', async () => {
    const { segment, calls } = recorded();
    await segment.write(group, 0);
    expect(segment.isSynced).toBe(false);
    await segment.dataSync();
    await segment.write(group, 10);
    expect([calls, segment.isSynced]).toEqual([['write', 'write', 'dataSync', 'writeDurably'], true]);
  });

  test('needs a sync while an earlier write lacks one, and after it has grown or was truncated', async () => {
    const { segment } = recorded();
    await segment.write(group, 0);
    await segment.write(group, 10);
    expect(segment.isSynced).toBe(false);
    await segment.dataSync();
    await segment.write(group, 105);
    expect(segment.isSynced).toBe(false);
    await segment.dataSync();
    await segment.truncate(10);
    expect(segment.isSynced).toBe(false);
  });
});

const skipReason = process.platform === 'linux' ? undefined : 'only Linux has durable writes';

describe.runIf(skipReason === undefined)('a log with durable writes', { meta: { skipReason } }, () => {
  /** Each durable write takes the first of `faults`, and fails with it after it has written. */
  async function opened(directory: string, faults: string[] = [], onFsync = (): void => undefined) {
    const openForWriting = async (path: string): Promise<LogFile> => {
      const file = await nodeFileSystem.openForWriting(path);
      return {
        ...file,
        async writeDurably(bytes, offset) {
          const written = await file.writeDurably!(bytes, offset);
          if (faults.length > 0) throw systemError(faults.shift()!);
          return written;
        },
      };
    };
    const fileSystem = { ...nodeFileSystem, openForWriting };
    const log = await openWriteAheadLog({ directory, fileSystem, onFsync, sealAfterMs: 3_600_000 });
    onTestFinished(() => log.close().catch(() => undefined));
    return log;
  }

  test('has a descriptor with O_DSYNC until it is closed, and reports each group as a sync', async () => {
    const directory = await temporaryDirectory();
    const durable = (): string[] =>
      readdirSync('/proc/self/fd').filter((fd) => {
        try {
          const flags = Number.parseInt(/flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))![1]!, 8);
          return readlinkSync(`/proc/self/fd/${fd}`).startsWith(directory) && (flags & constants.O_DSYNC) !== 0;
        } catch {
          return false;
        }
      });
    let syncs = 0;
    const log = await opened(directory, [], () => void syncs++);
    for (const number of [1, 2, 3]) await log.append([entryOf(number)]);
    expect([durable().length, syncs]).toEqual([1, 3]);
    await log.close();
    expect(durable()).toEqual([]);
  });

  test('stops after one has failed, and calls its entries indeterminate', async () => {
    const log = await opened(await temporaryDirectory(), ['EIO']);
    await log.append([entryOf(1)]);
    await expect(log.append([entryOf(2)])).rejects.toMatchObject({ details: { indeterminate: true } });
    await expect(log.append([entryOf(3)])).rejects.toMatchObject({ code: 'log_failed' });
  });

  test('removes what one has written before the disk was full', async () => {
    const directory = await temporaryDirectory();
    const log = await opened(directory, ['ENOSPC']);
    await log.append([entryOf(1)]);
    await expect(log.append([entryOf(2)])).rejects.toMatchObject({ code: 'disk_full' });
    await log.close();
    expect((await opened(directory)).recovery.entries).toBe(1);
  });
});
