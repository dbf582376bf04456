import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { LocalReplicas } from './local-replicas.js';

test.each([
  ['a slow disk', true, {}],
  ['a slow disk that refuses appends', true, { end: 'log-append-failed' }],
  ['a fast disk', false, { syncMs: 0.5 }],
  ['a disk that is nearly full', false, { lack: 'disk' }],
  ['format 2', false, { format: { number: 2 } }],
  ['a map without a format', false, { format: undefined }],
])('with %s, whether a primary ships entries during its own sync is %s', (_, expected, changes) => {
  const { syncMs, end, lack, format } = { syncMs: 5, end: 'log-appended', format: { number: 3 }, ...changes };
  const replicas = new LocalReplicas(1_000, { outbox: [], room: { lackOf: () => lack }, map: () => ({ format }) });
  const core = {
    earlyShipping: {},
    awaitAllEntriesIf() {},
    handle: ({ kind }) => (kind === 'append' ? [{ kind: 'append-log' }] : []),
  };
  replicas.start(core);
  for (let ms = 0; ms < 200; ms += 10) {
    replicas.handle({ kind: 'append' }, instant(ms * 1_000));
    // Other events do not end the sync.
    replicas.handle({ kind: 'confirm' }, instant(ms * 1_000));
    replicas.handle({ kind: end }, instant((ms + syncMs) * 1_000));
  }
  const { allows, announcesSyncs } = core.earlyShipping.policy;
  expect([allows(1, instant(200_000)), announcesSyncs]).toEqual([expected, true]);
});

test('before a node has joined, it closes streams and refuses each write', () => {
  const outbox = [];
  const replicas = new LocalReplicas(1_000, { outbox });
  for (const event of [
    { kind: 'stream-accepted', stream: 9 },
    { kind: 'append', request: 1 },
    { kind: 'confirm', request: 2 },
    { kind: 'appends', appends: [{ request: 3 }, { request: 4 }] },
  ])
    replicas.handle(event, 0);
  expect(outbox.map(({ effect }) => effect)).toEqual([
    { kind: 'close-stream', stream: 9, reason: 'this node belongs to no cluster yet' },
    ...[1, 2, 3, 4].map((request) => ({ kind: 'refused', request, refusal: { reason: 'not-primary', epoch: 0 } })),
  ]);
});

/** The replicas of `a`, with a stand-in for replication. */
function started(ports, core) {
  const replicas = new LocalReplicas(1_000, { id: 'a', now: () => 0, ...ports });
  replicas.start({ earlyShipping: {}, awaitAllEntriesIf() {}, handle: () => [], streamTo() {}, ...core });
  return replicas;
}

test.each([
  [
    { kind: 'implausible-claim', peer: 'b', what: 'epoch', claimed: 99, known: 2 },
    ['b: epoch 99 of partition 3, after 2'],
  ],
  [{ kind: 'implausible-claim', what: 'partition', known: 2 }, ['a: partition 3, where there are 2']],
  [{ kind: 'fenced-by-epoch', by: 'b' }, ['found']],
  [{ kind: 'fenced-by-epoch', by: 'b', hasLostEntries: true }, [{ partition: 3, follower: 'b' }, 'found']],
])('%j is passed on as %j', (effect, expected) => {
  const told = [];
  const ports = {
    refused: { add: (from, claim) => told.push(`${from}: ${claim}`) },
    outbox: { report: (_level, _what, details) => told.push(details) },
    found: () => told.push('found'),
  };
  started(ports, { handle: () => [{ partition: 3, ...effect }] }).handle({ kind: 'stream-received' }, 0);
  expect(told).toEqual(expected);
});

test.each([
  ['hasOtherDisk', undefined],
  ['hasOtherDisk isDispensable', 'a'],
  ['hasOtherDisk isLeavingForGood', 'a'],
  ['isLost', undefined],
  ['isDispensable', undefined],
  ['isLost isDispensable', 'a'],
  ['isLeavingForGood', 'a'],
  ['isLeavingForGood mayReturn', undefined],
  ['isAhead', 'b'],
  ['isAhead cannotWrite', 'a'],
  ['isAhead declines', 'a'],
])('if "%s" holds for its followers, a restarted primary opens an epoch for %s', (facts, primary) => {
  const known = new Proxy({}, { get: (_, fact) => () => facts.includes(fact) });
  const map = mapOf([...'abc'], [placed('a', ['b', 'c'], { epoch: 2 })]);
  const { restart } = started({ neighbours: known, room: known, signs: known }, { partition() {} });
  restart.mapChanged(map, true);
  restart.advance(map, true, 0);
  if (known.isAhead()) for (const id of 'bc') restart.answered(id, 0, { epoch: 1, seq: 1 });
  expect(restart.review(map, 0)?.table[0].primary).toBe(primary);
});
