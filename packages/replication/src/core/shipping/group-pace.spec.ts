import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { CoreCluster, entryOf } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';

/** A primary that has just finished the last of many appends, each of which had `entries` and took `appendMs`. */
function primaryAfter({ entries = 8, appendMs = 2, busy = 1 }) {
  const cluster = new CoreCluster(['a']);
  cluster.lead(entryOf(1, 'a', ['a']));
  cluster.pause = (_name, { kind }) => kind === 'append-log';
  let request = 0;
  const write = (count: number, bytes = 1): void => {
    const entry = { hlc: 1n as never, payload: new Uint8Array(bytes) };
    const written = Array.from({ length: count }, () => entry);
    cluster.dispatch('a', { kind: 'append', request: ++request, partition: 7, level: 'local', entries: written });
  };
  for (let round = 0; round < 60; round++) {
    cluster.advance(50);
    cluster.clearEffects();
    write(entries);
    cluster.now = plusMs(cluster.now, appendMs);
    const { id } = cluster.takeEffects('a', 'append-log')[0]!;
    cluster.dispatch('a', { kind: 'log-appended', id, first: lsn(2 + round * entries), busy });
  }
  const { core } = cluster.members.get('a')!;
  return {
    cluster,
    write,
    appended: () => cluster.takeEffects('a', 'append-log').map((append) => append.entries.length),
    wakesInMs: () => Math.round((core.nextWake()! - cluster.now) / 1_000),
  };
}

test('a busy node pauses after a group, and appends what has arrived meanwhile as one', () => {
  const { cluster, write, appended, wakesInMs } = primaryAfter({ appendMs: 2 });
  write(1);
  write(2);
  expect([appended(), wakesInMs()]).toEqual([[], 4]);
  cluster.advance(1);
  expect(appended()).toEqual([3]);
});

test('the pause is short on a slow disk too', () => {
  const { write, wakesInMs } = primaryAfter({ appendMs: 40 });
  write(1);
  expect(wakesInMs()).toBe(10);
});

test.each([
  ['follows a lone write', { entries: 1 }],
  ['finds the node with time to spare', { busy: 0.3 }],
  ['follows a large group', { entries: 200 }],
  ['finds a disk that is faster than a timer', { appendMs: 0.1 }],
])('a write that %s is appended at once', (_what, before) => {
  const { write, appended } = primaryAfter(before);
  write(1);
  expect(appended()).toEqual([1]);
});

test.each([
  ['many entries', 64, 1],
  ['many bytes', 1, 300_000],
])('%s end the pause', (_what, entries, bytes) => {
  const { write, appended } = primaryAfter({});
  write(entries, bytes);
  expect(appended()).toEqual([entries]);
});
