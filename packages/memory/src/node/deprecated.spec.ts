import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { defaultSpace, openMemoryStore, resolveRecallTuning, type CopiedOut, type Memory } from '../index.js';

const memory: Memory = {
  id: parseMemoryId('m1'),
  space: defaultSpace,
  content: 'The ferry leaves at nine',
  tags: ['ferry'],
  confidence: 0.9,
  whenMs: 1,
  storedAtMs: 1,
};

async function storeWithMemory() {
  const directory = await mkdtemp(join(tmpdir(), 'engram-deprecated-'));
  const store = await openMemoryStore({ directory, maxMemories: 1 });
  onTestFinished(async () => {
    await store.close();
    await rm(directory, { recursive: true });
  });
  const operation = {
    kind: 'store',
    memory,
    idempotency: { key: 'request', fingerprint: 'f', expiresAtMs: 10 },
  } as const;
  store.admit(operation);
  store.apply([{ lsn: 1, hlc: 1n << 16n, partition: 0, epoch: 1, seq: 1, operation }]);
  return store;
}

test('admit, copyOut and idempotent work on a store', async () => {
  const store = await storeWithMemory();
  expect(() => store.admit({ kind: 'store', memory: { ...memory, id: parseMemoryId('m2') } })).toThrow(
    expect.objectContaining({ code: 'capacity_exhausted' }),
  );
  const copied: CopiedOut = store.copyOut([defaultSpace], '', 1_000);
  expect(copied).toMatchObject({ operations: [{ kind: 'set-space-policy' }, { kind: 'store', memory }], next: '' });
  expect(store.idempotent('request', 2)).toMatchObject({ results: [{ kind: 'store', id: 'm1' }] });
});

test.each([{ text: 'ferry' }, { tags: ['ferry'] }])('associations is 0, and not in the JSON, for %o', async (cue) => {
  const store = await storeWithMemory();
  const { parts } = store.recall([defaultSpace], cue, { limit: 1, explain: true }).hits[0]!;
  expect(parts?.associations).toBe(0);
  expect(JSON.stringify(parts)).not.toContain('associations');
});

test('the settings of associations are accepted, and are in the JSON only when given', () => {
  expect(resolveRecallTuning({ associationWeight: 0.2 })).toMatchObject({ associationWeight: 0.2 });
  expect(resolveRecallTuning().associationFanMax).toBe(64);
  expect(JSON.stringify(resolveRecallTuning())).not.toContain('association');
});
