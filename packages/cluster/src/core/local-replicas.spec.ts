import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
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
