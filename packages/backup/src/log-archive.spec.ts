import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { decodeLogChunk } from '@engram/engine/internal/node';
import { EngramError, ManualClock, Random } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { backupAt, chunkOf, idAt, timeAt, type Entry } from '../test/backup-fixtures.js';
import { archiveName, untilName } from './archive-names.js';
import { BackupDirectory } from './backup-directory.js';
import type { BackupNodes } from './backup-nodes.js';
import { Backups } from './backups.js';
import { framesOf } from './frames.js';
import { LogArchive } from './log-archive.js';
import { manifestName } from './manifest.js';
import { Snapshot } from './take-snapshot.js';

/** A node with one partition, whose log has the entries from `first` to `last`. */
function scriptedNode() {
  const state = {
    first: 1,
    last: 0,
    seconds: 10,
    changes: {} as Record<string, (request: { from?: number }) => object>,
    asked: [] as string[],
  };
  const answers: Record<string, () => object> = {
    BackupBegin: () => ({ firstLsn: state.first }),
    BackupScan: () => ({ positions: [[0, 1, 0]] }),
    BackupState: () => ({ isEnd: true, lost: [] }),
    BackupCut: () => ({ positions: [[0, 1, state.last]], nextLsn: state.last + 1, map: 1 }),
    BackupRelease: () => ({ isWhole: true, map: 1 }),
    BackupLog: () => ({
      chunk: chunkOf(
        Array.from({ length: state.last - state.first + 1 }, (_, at): Entry => [0, 1, state.first + at, state.seconds]),
      ),
      isEnd: true,
    }),
  };
  const ask = async (_: string, method: string, request: object) => (
    state.asked.push(method), { ...answers[method]?.(), ...state.changes[method]?.(request) }
  );
  const nodes = {
    self: 'one',
    partitions: 1,
    chunkBytes: 4_096,
    reachable: () => ['one'],
    primaryOf: () => 'one',
    ask,
  };
  const options = {
    nodes: nodes as never,
    clock: new ManualClock(),
    wallClockMs: () => Date.parse(timeAt(state.seconds)),
    bytesPerSecondMax: 2 ** 30,
    version: 'test',
    clusterId: () => undefined,
    random: Random.fromSeed('archive'),
    log: { info: () => {}, warn: () => {} },
  };
  return { state, options };
}

async function archiving(prepare?: (parts: BackupDirectory, backups: object[]) => Promise<unknown>) {
  const { state, options } = scriptedNode();
  const root = mkdtempSync(join(tmpdir(), 'engram-archive-'));
  const [directory, dataDirectory] = [join(root, 'backups'), join(root, 'data')];
  mkdirSync(dataDirectory);
  const backups: object[] = [];
  const make = async () =>
    backups[backups.push(backupAt(state.seconds, [], { partitions: 1, positions: [[0, 1, state.last]] }).manifest) - 1];
  const archive = new LogArchive({
    ...options,
    directory,
    dataDirectory,
    backups: { make, complete: async () => backups } as never,
    everyMs: 1_000,
  });
  onTestFinished(() => archive.close().then(() => rmSync(root, { recursive: true })));
  const rested = () => expect.poll(() => options.clock.pending, { interval: 1 }).toBe(1);
  const parts = new BackupDirectory(join(directory, archiveName), dataDirectory);
  await prepare?.(parts, backups);
  archive.start();
  await rested();
  /** Ten seconds pass, in which the log grows to `last`. Returns where each part of the archive begins and ends. */
  const round = async (last: number) => {
    Object.assign(state, { last, seconds: state.seconds + 10 });
    options.clock.advance(1_000);
    await rested();
    const found = await parts.list();
    return found.map(
      (each) => each.kind === 'complete' && [each.manifest.continues_at, each.manifest.positions[0]![2]],
    );
  };
  const quiet = () => JSON.parse(readFileSync(join(directory, archiveName, untilName), 'utf8'));
  const archivedSeqs = async () =>
    (await parts.ids()).map((id) =>
      [...framesOf(readFileSync(join(parts.path, id, 'part-000001')))].flatMap(decodeLogChunk).map(({ seq }) => seq),
    );
  return { state, archive, backups, round, quiet, parts, archivedSeqs };
}

test('each part of an archive continues at the cut before it, and a time without writes is recorded', async () => {
  const { round, quiet } = await archiving();
  await round(2);
  await round(2);
  expect(quiet()).toEqual({ after: timeAt(20), until: timeAt(30) });
  expect(await round(3)).toEqual([
    [timeAt(10), 2],
    [timeAt(20), 3],
  ]);
});

test('an archive whose next entries are gone from the log goes on from a new backup', async () => {
  const { state, archive, backups, round } = await archiving();
  state.first = 2;
  expect([await round(3), backups.length, archive.untilMs]).toEqual([[], 2, Date.parse(timeAt(10))]);
  expect(await round(4)).toEqual([[timeAt(20), 4]]);
});

test('after a failure an archive continues at its last complete part', async () => {
  const { state, round, archivedSeqs } = await archiving();
  await round(1);
  let reads = 0;
  state.changes['BackupLog'] = () => {
    if (reads++ > 0) throw new EngramError('log_damaged', 'The log cannot be read.');
    return { isEnd: false, chunk: chunkOf([[0, 1, 2, 0]]) };
  };
  expect(await round(3)).toEqual([[timeAt(10), 1]]);
  state.changes = {};
  expect(await round(3)).toEqual([
    [timeAt(10), 1],
    [timeAt(20), 3],
  ]);
  expect(await archivedSeqs()).toEqual([[1], [2, 3]]);
});

test('the entries of a part whose manifest could not be written are in the next part', async () => {
  const { state, round, parts, archivedSeqs } = await archiving();
  let seq = 0;
  state.changes['BackupLog'] = () => {
    if (++seq === 2) rmSync(parts.path, { recursive: true });
    return { isEnd: seq === 2, chunk: chunkOf([[0, 1, seq, 0]]) };
  };
  expect(await round(2)).toEqual([]);
  state.changes = {};
  await round(3);
  expect(await archivedSeqs()).toEqual([[1, 2, 3]]);
});

test.each([
  ['BackupRelease', { isWhole: false }],
  ['BackupRelease', { map: 2 }],
  ['BackupCut', { positions: [] }],
  [
    'BackupCut',
    {
      positions: [
        [0, 1, 0],
        [0, 2, 0],
      ],
    },
  ],
])('a cut is made again if %s returns %j', async (method, change) => {
  const { state, options } = scriptedNode();
  state.changes[method] = () => change;
  const taken = new Snapshot({
    ...options,
    backup: 'archive',
    after: [],
    write: async () => {},
    signal: new AbortController().signal,
  }).advance();
  await new Promise(setImmediate);
  state.changes = {};
  options.clock.advance(200);
  await taken;
  expect(state.asked.filter((asked) => asked === 'BackupCut')).toHaveLength(2);
});

test('an archive does not continue the backup of another cluster', async () => {
  const { backups } = await archiving(async (_, backups) =>
    backups.push(backupAt(5, [], { partitions: 1, cluster_id: 'other' }).manifest),
  );
  expect(backups).toHaveLength(2);
});

test('an archive keeps the parts that its oldest backup needs', async () => {
  const { backups, round } = await archiving();
  backups.push(backupAt(100).manifest);
  for (const last of [1, 2, 3, 4]) await round(last);
  expect(await round(5)).toHaveLength(5);
});

/** Leaves an unfinished backup of this node, one that another node is making, and one with a damaged manifest. */
async function leaveIncomplete(directory: BackupDirectory): Promise<string[]> {
  const paths: string[] = [];
  for (const [at, node] of ['one', 'other'].entries())
    paths.push(await directory.create(backupAt(at, [], { node }).manifest));
  const damaged = join(directory.path, idAt(-100_000));
  mkdirSync(damaged);
  writeFileSync(join(damaged, manifestName), '{');
  return [...paths, damaged];
}

test('an archive clears away its own unfinished part, but no damaged one and none of another node', async () => {
  let paths: string[] = [];
  await archiving(async (directory) => (paths = await leaveIncomplete(directory)));
  expect(paths.map(existsSync)).toEqual([false, true, true]);
});

function backingUp() {
  const { state, options } = scriptedNode();
  const root = mkdtempSync(join(tmpdir(), 'engram-backups-'));
  const [directory, dataDirectory] = [join(root, 'backups'), join(root, 'data')];
  mkdirSync(dataDirectory);
  const backups = new Backups({ ...options, directory, dataDirectory });
  onTestFinished(() => backups.close().then(() => rmSync(root, { recursive: true })));
  return { state, options, backups, dataDirectory, directory: new BackupDirectory(directory, dataDirectory) };
}

test('a backup clears away its own unfinished one, but no damaged one and none of another node', async () => {
  const { backups, directory } = backingUp();
  const paths = await leaveIncomplete(directory);
  await backups.make('new');
  expect(paths.map(existsSync)).toEqual([false, true, true]);
});

test('of two backups that begin together, one is made and has the positions of its cut', async () => {
  const { backups, state } = backingUp();
  state.last = 1;
  expect(await Promise.allSettled([backups.make('one'), backups.make('two')])).toMatchObject([
    { value: { positions: [[0, 1, 1]] } },
    { reason: { code: 'precondition_failed' } },
  ]);
});

test('nothing but a backup can be removed', async () => {
  const { backups, dataDirectory } = backingUp();
  await expect(backups.remove('../data')).rejects.toThrow('has no backup');
  expect(existsSync(dataDirectory)).toBe(true);
});

test.each([
  ['its primary lost it during the scan', 'BackupState', { lost: [0] }],
  ['its log has a gap', 'BackupLog', { chunk: chunkOf([[0, 1, 2, 0]]) }],
  ['its log ends before the cut', 'BackupLog', { chunk: chunkOf([[0, 1, 1, 0]]) }],
])('a partition is read again if %s', async (_, method, change) => {
  const { state, options } = scriptedNode();
  const scans = () => state.asked.filter((asked) => asked === 'BackupScan').length;
  state.last = 2;
  state.changes[method] = () => (scans() === 1 ? change : {});
  const taken = new Snapshot({
    ...options,
    backup: 'backup',
    write: async () => {},
    signal: new AbortController().signal,
  }).take();
  while (!(await Promise.race([taken, nextTurn()]))) options.clock.advance(200);
  expect(scans()).toBe(2);
});

test('a part that meets a gap in the log is discarded with the entries that it has', async () => {
  const { state, round, archivedSeqs } = await archiving();
  state.changes['BackupLog'] = () => ({
    chunk: chunkOf([
      [0, 1, 1, 0],
      [0, 1, 3, 0],
    ]),
  });
  expect(await round(3)).toEqual([]);
  state.changes = {};
  await round(4);
  expect(await archivedSeqs()).toEqual([[4]]);
});

test('an archive has the log kept from the cut before the last, and at first all of it', async () => {
  const { state, options } = scriptedNode();
  let keptFrom: number | undefined;
  state.changes['BackupBegin'] = ({ from }) => ({ firstLsn: (keptFrom = from) });
  const { signal } = new AbortController();
  const snapshot = new Snapshot({ ...options, backup: 'archive', after: [], write: async () => {}, signal });
  const kept = [];
  for (state.last of [2, 4, 6, 8]) {
    await snapshot.advance();
    kept.push(keptFrom);
  }
  expect(kept).toEqual([0, 0, 3, 5]);
});

test.each([
  ['a full disk', 700_000, Object.assign(new Error('no space'), { code: 'ENOSPC', syscall: 'write' })],
  ['a failover', 0, new EngramError('unavailable', 'Partition 0 has no primary.')],
])('after %s has ended a backup of 70 s, an archive pauses for %i ms', async (_, pauseMs, error) => {
  const { state, options, backups, directory, dataDirectory } = backingUp();
  const { clock } = options;
  state.changes['BackupState'] = () => {
    state.changes = {};
    clock.advance(70_000);
    throw error;
  };
  const archive = new LogArchive({ ...options, directory: directory.path, dataDirectory, backups, everyMs: 1_000 });
  onTestFinished(() => archive.close());
  const backupsAfter = async (ms: number) => {
    clock.advance(ms);
    await expect.poll(() => clock.pending, { interval: 1 }).toBe(1);
    return (await backups.complete()).length;
  };
  archive.start();
  await backupsAfter(0);
  if (pauseMs > 0) expect(await backupsAfter(pauseMs - 1)).toBe(0);
  expect(await backupsAfter(1)).toBe(1);
});

test('a backup is reported as running and then as complete, also in the counters after a restart', async () => {
  const { state, backups, options, directory, dataDirectory } = backingUp();
  state.last = 1;
  let goOn!: () => void;
  const { ask } = options.nodes as BackupNodes;
  const held = new Promise<void>((resolve) => (goOn = resolve));
  Object.assign(options.nodes, { ask: (...asked: Parameters<typeof ask>) => held.then(() => ask(...asked)) });
  onTestFinished(goOn);
  const { id } = await backups.create('nightly');
  const running = {
    id,
    state: 'running',
    description: 'nightly',
    startedAt: timeAt(10),
    bytes: 0,
    partitionsDone: 0,
    partitions: 1,
  };
  expect([await backups.status(id), await backups.list()]).toEqual([running, [running]]);
  await expect(backups.create('second')).rejects.toThrow(`already: ${id}`);
  state.seconds = 20;
  goOn();
  while ((await backups.status(id)).state === 'running') await pause(1);

  const part = readFileSync(join(directory.path, id, 'part-000001'));
  expect(await backups.list()).toEqual([
    { ...running, state: 'complete', takenAt: timeAt(20), bytes: part.length, partitionsDone: 1 },
  ]);
  expect(await backups.read(id, 'part-000001', 2, 3)).toEqual(part.subarray(2, 5));
  await expect(backups.read(id, 'part-000002', 0, 1)).rejects.toMatchObject({ code: 'invalid_argument' });
  const restarted = new Backups({ ...options, directory: directory.path, dataDirectory });
  await restarted.open();
  for (const { counters } of [backups, restarted])
    expect(counters).toEqual({ failures: 0, last: { takenAtMs: Date.parse(timeAt(20)), bytes: part.length } });
});

test('an unfinished backup has failed or was interrupted, unless another node began it within a day', async () => {
  const { state, backups, directory } = backingUp();
  const notes = ['{"node":"two"}', '{"node":"two"}', '{"node":"one"}', '{"node":"two","error":"full"}', '{', undefined];
  for (const [at, text] of notes.entries()) {
    mkdirSync(join(directory.path, idAt(at)), { recursive: true });
    if (text) writeFileSync(join(directory.path, idAt(at), 'started.json'), text);
  }
  state.seconds = 86_400;
  expect((await backups.list()).map((status) => status.state)).toEqual([
    'interrupted',
    'interrupted',
    'failed',
    'interrupted',
    'running',
    'interrupted',
  ]);
  expect(await backups.status(idAt(3))).toMatchObject({ error: 'full', bytes: 0, partitionsDone: 0, partitions: 1 });
  await expect(backups.status(idAt(9))).rejects.toThrow('has no backup');
});

test('a snapshot keeps to its speed, and reads a log no further than its cut', async () => {
  const { state, options } = scriptedNode();
  state.last = 1;
  state.changes['BackupLog'] = () => ({ isEnd: false, next: 2 });
  const bytesPerSecondMax = chunkOf([[0, 1, 1, 10]]).length / 2;
  let isTaken = false;
  void new Snapshot({
    ...options,
    bytesPerSecondMax,
    backup: 'one',
    signal: new AbortController().signal,
    write: async () => {},
  })
    .take()
    .then(() => (isTaken = true));
  const isTakenAfter = async (ms: number) => (options.clock.advance(ms), await nextTurn(), isTaken);
  expect([await isTakenAfter(0), await isTakenAfter(1_999), await isTakenAfter(1)]).toEqual([false, false, true]);
  expect(state.asked.filter((method) => method === 'BackupLog')).toHaveLength(1);
});

test('a snapshot waits for a primary, and reads its state again if it has forgotten the backup', async () => {
  const { state, options } = scriptedNode();
  Object.assign(options.nodes, {
    primaryOf: vi.fn().mockReturnValueOnce(undefined).mockReturnValueOnce('away').mockReturnValue('one'),
  });
  state.changes['BackupState'] = vi.fn().mockImplementationOnce(() => {
    throw new EngramError('unavailable', 'It has restarted.');
  });
  const taken = new Snapshot({
    ...options,
    backup: 'one',
    signal: new AbortController().signal,
    write: async () => {},
  }).take();
  const attempts = [];
  for (const ms of [0, 200, 200, 200]) {
    options.clock.advance(ms);
    await nextTurn();
    attempts.push(state.asked.splice(0).join(' ').replaceAll('Backup', ''));
  }
  expect(attempts).toEqual(['Begin', 'Begin', 'Begin Scan State', 'Begin Scan State Begin Cut Release Begin']);
  expect((await taken).positions).toEqual([[0, 1, 0]]);
});
