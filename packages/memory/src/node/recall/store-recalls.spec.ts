import { expect, test } from 'vitest';
import { memoryWith, someSpace as space } from '../../../test/memory-fixtures.js';
import { simulatedStore } from '../../../test/simulated-store.js';
import { SimulatedTables } from '../../testing/simulated-database.js';
import { memoryRecord } from '../records/record-codec.js';

const sentTo = (id: string, reader: string) => memoryWith(id, 'tea', { metadata: { to: Array(65).fill(reader) } });

test('neither a recall nor a list returns a memory whose text only shares a fingerprint with the sought one', async () => {
  const tables = new SimulatedTables();
  const store = await simulatedStore({}, tables);
  store.merge([sentTo('own', 'ada'), sentTo('other', 'ada')].map((memory) => ({ kind: 'store', memory })));
  await store.flush();
  // Two such texts take billions of hashes to find, so the record gets another text than the index has.
  const other = sentTo('other', 'bob');
  tables.records.get(space).set(other.id, { kind: 'memory', bytes: memoryRecord.encode(other) });

  const match = { to: { eq: 'ada' } };
  const found = [store.recall([space], { text: 'tea', match }).hits, store.list(space, { match, limit: 9 }).memories];
  expect(found.map((all) => all.map(({ id }) => id))).toEqual([['own'], ['own']]);
  expect(store.recall([space], { text: 'tea' }).hits).toHaveLength(2);
});
