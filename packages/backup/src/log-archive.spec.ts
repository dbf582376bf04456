import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EngramError, ManualClock, Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { backupAt, chunkOf, timeAt, type Entry } from '../test/backup-fixtures.js';
import { archiveName, untilName } from './archive-names.js';
import { BackupDirectory } from './backup-directory.js';
import { LogArchive } from './log-archive.js';
import { Snapshot } from './take-snapshot.js';

/** A node with one partition, whose log has the entries from `first` to `last`. */
function scriptedNode() {
  const state = { first: 1, last: 0, seconds: 10, changes: {} as Record<string, () => object>, asked: [] as string[] };
  const answers: Record<string, () => object> = {
    BackupBegin: () => ({ firstLsn: state.first }),
    BackupCut: () => ({ positions: [[0, 1, state.last]], nextLsn: state.last + 1, map: 1 }),
    BackupRelease: () => ({ isWhole: true, map: 1 }),
    BackupLog: () => ({
      chunk: chunkOf(
        Array.from({ length: state.last - state.first + 1 }, (_, at): Entry => [0, 1, state.first + at, state.seconds]),
      ),
      isEnd: true,
    }),
  };
  const ask = async (_: string, method: string) => (
    state.asked.push(method), { ...answers[method]?.(), ...state.changes[method]?.() }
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
  };
  return { state, options };
}

async function archiving() {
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
    version: 'test',
    clusterId: () => undefined,
    random: Random.fromSeed('archive'),
    log: { info: () => {}, warn: () => {} },
  });
  onTestFinished(() => archive.close().then(() => rmSync(root, { recursive: true })));
  const rested = () => expect.poll(() => options.clock.pending, { interval: 1 }).toBe(1);
  archive.start();
  await rested();
  /** Ten seconds pass, in which the log grows to `last`. Returns where each part of the archive begins and ends. */
  const round = async (last: number) => {
    Object.assign(state, { last, seconds: state.seconds + 10 });
    options.clock.advance(1_000);
    await rested();
    const found = await new BackupDirectory(join(directory, archiveName), dataDirectory).list();
    return found.map(
      (each) => each.kind === 'complete' && [each.manifest.continues_at, each.manifest.positions[0]![2]],
    );
  };
  const quiet = () => JSON.parse(readFileSync(join(directory, archiveName, untilName), 'utf8'));
  return { state, archive, backups, round, quiet };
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
  const { state, round } = await archiving();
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
