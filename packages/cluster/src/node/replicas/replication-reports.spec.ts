import { expect, test } from 'vitest';
import { reportReplication } from './replication-reports.js';

const entry = { peer: 'b', partition: 1, epoch: 2, seq: 3 };

test.each([
  [{ kind: 'corrupt-entry' }, 'warn', entry, 'requested again'],
  [{ kind: 'corrupt-entry', differs: true }, 'warn', entry, 'older copy of its disk'],
  [{ kind: 'log-unreadable' }, 'warn', { peer: 'b', partitions: [1], reason: 'EIO' }, 'a snapshot instead'],
  [{ kind: 'peer-refused' }, 'warn', { peer: 'b', reason: 'version', ours: 1, theirs: 2 }, 'was refused'],
  [{ kind: 'entries-diverged' }, 'warn', { partition: 1, entries: 2 }, 'does not have'],
  [{ kind: 'entries-diverged', hasMoved: true }, 'info', { partition: 1, entries: 2 }, 'has moved'],
  [{ kind: 'remove-replica' }, 'info', { partition: 1 }, 'removed a replica'],
])('%j is logged as %s', (effect, level, details, words) => {
  const lines = [];
  reportReplication({ ...effect, ...details }, { log: { [level]: (...line) => lines.push(line) } });
  expect(lines).toEqual([[details, expect.stringContaining(words)]]);
});
