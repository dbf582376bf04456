import { EngramError, ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { ReplicationPerformer } from './replication-performer.js';

const settled = () => new Promise(setImmediate);

/** A performer whose disk ends its work when the test says so. */
function performer() {
  const work: { resolve(result: unknown): void; reject(error: unknown): void }[] = [];
  const disk = () => new Promise((resolve, reject) => work.push({ resolve, reject }));
  const events: object[] = [];
  const storage = { isSaturated: () => false, flush: disk };
  const apply = (): never => {
    throw new Error('not applied');
  };
  const it = new ReplicationPerformer(
    { log: { append: disk }, state: { storage, remove: disk, apply } } as never,
    { putReplicaRecord: disk } as never,
    {} as never,
    (event) => events.push(event),
    { onReport: () => {}, onFailed: ({ code }) => events.push({ code }), clock: new ManualClock() },
  );
  const perform = (effect: object) => (
    it.perform({ id: 1, entries: [], partition: 0, record: { partition: 0 }, ...effect } as never), settled()
  );
  return { work, events, perform };
}

test.each([
  ['append-log', 'log-appended', [{ kind: 'log-append-failed', indeterminate: true }]],
  ['persist-replica', 'replica-persisted', []],
  ['finish-snapshot', 'snapshot-merged', [{ kind: 'snapshot-merge-failed' }]],
  ['remove-replica', 'replica-removed', []],
])('%s is answered with %s only when the disk has it', async (kind, answer, afterFailure) => {
  const [working, failing] = [performer(), performer()];
  for (const { perform } of [working, failing]) await perform({ kind });
  expect(working.events).toEqual([]);
  working.work[0]!.resolve({ first: 1 });
  failing.work[0]!.reject(new EngramError('unavailable', 'No sync.', { details: { indeterminate: true } }));
  await settled();
  expect([working.events, failing.events]).toMatchObject([[{ kind: answer }], afterFailure]);
});

test('nothing is appended after an entry could not be applied', async () => {
  const { perform, events, work } = performer();
  await perform({ kind: 'apply' });
  await perform({ kind: 'append-log' });
  expect([events, work]).toEqual([[{ code: 'log_failed' }], []]);
});
