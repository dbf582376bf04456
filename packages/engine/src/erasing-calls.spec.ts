import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { engineWithReplicas } from '../test/scripted-replicas.js';
import { deleteSpace, forgetMatching, type RunErasure } from './erasing-calls.js';

/** Each request of a call runs, and then `after`. */
async function filled(after: (repeat: () => Promise<unknown>, isWrite: boolean) => unknown = () => {}) {
  const node = await engineWithReplicas();
  await node.store('private', { tags: ['private'] });
  const run: RunErasure = async ({ isWrite }, call) => {
    const result = await call(node.engine.erasure);
    await after(() => call(node.engine.erasure), isWrite);
    return result;
  };
  return Object.assign(node, { run });
}

test('a filter forgets nothing without a confirmation, or with a field that has no value', async () => {
  const { run, ids } = await filled();
  const options = { space: 'notes', confirm: true };
  expect(await forgetMatching(run, { tag: 'private' }, { space: 'notes' })).toMatchObject({ matched: 1, forgotten: 0 });
  await expect(forgetMatching(run, { tag: 'private', metadata: undefined } as never, options)).rejects.toThrow(
    'no value',
  );
  expect(ids()).toEqual(['private']);
  await forgetMatching(run, { tag: 'private' }, options);
  expect(ids()).toEqual([]);
});

test('a dry run deletes nothing, and a late attempt spares a new space of the same name', async () => {
  const node = await filled(async (repeat, isWrite) => isWrite && (await node.store('new'), repeat()));
  await deleteSpace(node.run, new ManualClock(), 'notes', { dryRun: true });
  expect(node.ids()).toEqual(['private']);
  await deleteSpace(node.run, new ManualClock(), 'notes', {});
  expect(node.ids()).toEqual(['new']);
});
