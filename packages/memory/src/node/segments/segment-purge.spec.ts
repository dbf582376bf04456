import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { apply, filesOf, filled, forgotten, idOf, opened, space, stored } from '../../../test/segment-fixtures.js';
import { defaultSpace } from '../store-contract.js';

async function withSecret() {
  const directory = await filled([stored(900, 'password xkcdzvbn')]);
  const hasSecret = () =>
    filesOf(directory).some((file) => readFileSync(file).includes(Buffer.from('xkcdzvbn', 'utf16le')));
  expect(hasSecret()).toBe(true);
  return { ...(await opened(directory)), directory, hasSecret };
}

test('a forget during a purge is owed until its words have left the segment, across a restart', async () => {
  const { store, directory, hasSecret } = await withSecret();
  const purging = store.purge.run();
  await new Promise(setImmediate);
  apply(store, [forgotten(900)]);
  await Promise.all([store.flush(), purging]);
  await store.close();

  const { purge } = (await opened(directory)).store;
  if (purge.isOwed) await purge.run();

  expect([hasSecret(), purge.isOwed]).toEqual([false, false]);
});

test('a purge removes the words of a memory that was replaced within one commit', async () => {
  const { store, hasSecret } = await withSecret();
  store.withdraw(space, idOf(900));
  apply(store, [stored(900, 'other')]);

  await store.purge.run();

  expect(hasSecret()).toBe(false);
});

test('a purge removes the words of a memory that the log has replaced', async () => {
  const { store, hasSecret } = await withSecret();
  apply(store, [stored(900, 'other')]);

  await store.purge.run();

  expect(hasSecret()).toBe(false);
});

test('a forget in another space leaves the segment of a space that has only grown', async () => {
  const { store, directory } = await withSecret();
  const files = filesOf(directory);
  apply(store, [stored(500), { kind: 'forget', space: defaultSpace, id: idOf(1), atMs: 1 }]);

  await store.purge.run();

  expect(filesOf(directory)).toEqual(files);
});
