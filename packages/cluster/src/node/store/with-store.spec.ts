import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { StoreState } from './store-state.js';
import { withStore } from './with-store.js';

test('a snapshot carries the rows in several parts, beside bytes of the program that look like one of them', () => {
  const [from, to] = [0, 1].map(() => new StoreState(new ManualClock()));
  const { image } = from.replicaOf(0);
  for (const key of 'abcde') image.rows.set(key, { value: key.repeat(500_000), version: 1, expiresAt: 9 });
  from.replicaOf(0).install({ ...image, head: { ...image.head, epoch: 1, number: 1 } });
  const [own, merged] = [from.snapshot(0).slice(0, 1), []];
  const receiver = withStore({ merge: (part) => merged.push(Buffer.from(part)) }, to);
  for (const part of withStore({ snapshot: () => own }, from).snapshot({ partition: 0 }))
    receiver.merge(part, { partition: 0 });
  const { rows } = to.replicaOf(0).image;
  expect([merged, rows.keys.map((key) => rows.get(key, 0).value.at(-1)).join('')]).toEqual([own, 'abcde']);
});
