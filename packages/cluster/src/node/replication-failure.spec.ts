import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { replicationFailureOf } from './replication-failure.js';

const causedBy = (message: string) => new EngramError('log_failed', 'no more writes', { cause: new Error(message) });

test.each([
  [causedBy('EIO: i/o error, fdatasync'), /^the disk failed.*\(EIO: i\/o error, fdatasync\)$/, true],
  [new Error('writing the log failed: EROFS'), /^the disk failed.*EROFS/, true],
  [causedBy('x is not a function'), /because of a bug/, true],
  [new EngramError('invalid_config', 'the cluster has 8 partitions'), /no writes: the cluster has 8/, false],
])('a failure names its cause, and says whether a restart mends it: %#', (error, reason, needsRestart) => {
  expect(replicationFailureOf(error)).toEqual({ reason: expect.stringMatching(reason), needsRestart });
});
