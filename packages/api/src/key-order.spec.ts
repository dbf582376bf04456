import { optionsOfItems, refusal } from '@engram/engine/internal/node';
import { EngramError } from '@engram/kernel';
import { nextVersion, slotOfKey } from '@engram/memory/internal/node';
import { afterAll, expect, test } from 'vitest';
import { bareNode } from '../test/http-node.js';
import { KeyOrder } from './key-order.js';

const node = await bareNode();
afterAll(() => node.close());
const { engine } = node;

const vector = { embedding: Float32Array.of(1, 2) };
const outcomesOf = (results) => results.map(({ outcome, error }) => error?.code ?? outcome);

let spaces = 0;
/** A new space, and the contents of each call that stores into it. */
function newSpace() {
  const space = `space-${++spaces}`;
  const rounds: string[][] = [];
  const put = (content: string, more = {}, key = 'city') => ({
    draft: { space, content, tags: [], metadata: { 'engram.key': key }, ...more },
  });
  const send = (items, options = {}, failureOf = (_round: number): Error | undefined => undefined) =>
    new KeyOrder().store(items, async (drafts, places) => {
      const failure = failureOf(rounds.push(drafts.map(({ content }) => content)));
      return failure ? drafts.map(() => refusal(failure)) : engine.storeBatch(drafts, optionsOfItems(options, places));
    });
  return { space, rounds, put, send, city: () => engine.get(space, slotOfKey('city')).content };
}

test('only the last put of a key is written, and the others get versions that it has replaced', async () => {
  const { space, rounds, put, send } = newSpace();
  const items = [put('Oslo'), put('free', {}, 'plan'), put('Graz'), put('Rome')];
  const results = await send(items, { idempotencyKey: 'once' });
  expect(rounds).toEqual([['free', 'Rome']]);
  expect(results).toMatchObject(items.map(({ draft }) => ({ outcome: 'stored', memory: draft })));
  const ids = results.map(({ memory }) => memory.id);
  expect(new Set(ids).size).toBe(4);
  const again = await send(items, { idempotencyKey: 'once' });
  expect(again).toMatchObject(ids.map((id) => ({ outcome: 'already-stored', memory: { id } })));

  expect(() => engine.get(space, ids[0])).toThrow('it was forgotten');
  await expect(engine.store(put('Bern').draft, { ifVersion: ids[2] })).rejects.toMatchObject({
    code: 'version_conflict',
  });
  await engine.forget(space, ids[2]);
  expect(engine.get(space, slotOfKey('city')).id).toBe(ids[3]);
});

test('an invalid put is refused by itself, and absorbs none', async () => {
  const { put, send, city } = newSpace();
  const results = await send([put(''), put('Oslo'), put('')]);
  expect([outcomesOf(results), city()]).toEqual([['invalid_argument', 'stored', 'invalid_argument'], 'Oslo']);
});

test('a put is absorbed only by one with a vector of its length', async () => {
  const { rounds, put, send, city } = newSpace();
  const long = { embedding: Float32Array.of(1, 2, 3) };
  const results = await send([put('Oslo', vector), put('Bern', long), put('Graz', vector), put('Rome', long)]);
  const mismatch = 'embedding_dimension_mismatch';
  expect([outcomesOf(results), city()]).toEqual([['stored', mismatch, 'stored', mismatch], 'Graz']);
  expect(rounds).toEqual([['Graz'], ['Rome']]);
});

test('a correction sees the put before it', async () => {
  const { put, send, city } = newSpace();
  const [{ memory }] = await send([put('Oslo')]);
  const results = await send([put('Graz'), put('Bern', { metadata: { 'engram.supersedes': memory.id } }), put('Rome')]);
  expect([outcomesOf(results), city()]).toEqual([['stored', 'version_conflict', 'stored'], 'Rome']);
});

test('a put that may still happen stops the later ones of its key, which certainly have not', async () => {
  const { rounds, put, send } = newSpace();
  const unknown = new EngramError('unavailable', 'No quorum.', { details: { indeterminate: true } });
  const results = await send([put('Oslo', vector), put('Graz', vector), put('Rome')], {}, () => unknown);
  expect(results.map(({ error }) => [error.code, error.details.indeterminate])).toEqual([
    ['unavailable', true],
    ['unavailable', true],
    ['unavailable', undefined],
  ]);
  expect(rounds).toEqual([['Graz']]);
});

test('only a failure of the first round fails the whole batch', async () => {
  const { put, send } = newSpace();
  const items = [put('Oslo', vector), put('Rome')];
  const failIn = (failing: number) => (round: number) => {
    if (round === failing) throw new EngramError('disk_full', 'No room.');
  };
  await expect(send(items, {}, failIn(1))).rejects.toMatchObject({ code: 'disk_full' });
  expect(outcomesOf(await send(items, {}, failIn(3)))).toEqual(['stored', 'disk_full']);
});

test.each([
  [{}, ['already-stored', 'already-stored'], 'Graz'],
  [vector, ['stored', 'version_conflict'], 'Oslo'],
])('a corrected put does not replace a later one unnoticed (%#)', async (more, outcomes, content) => {
  const { put, send, city } = newSpace();
  await send([put('', more), put('Graz')], { idempotencyKey: 'once' });
  const results = await send([put('Oslo', more), put('Graz')], { idempotencyKey: 'once' });
  expect([outcomesOf(results), city()]).toEqual([outcomes, content]);
});

test.each([
  [[2, 1], 'version_conflict'],
  [[1, 2], 'already-stored'],
])('if attempts have stored two puts of a key in the epochs %j, the second is %s', async (epochs, outcome) => {
  const { put } = newSpace();
  const results = await new KeyOrder().store([put('Oslo', vector), put('Graz')], async (_, [place]) => [
    { outcome: 'already-stored', memory: { id: nextVersion(slotOfKey('city'), undefined, epochs[place], 1n) } },
  ]);
  expect(outcomesOf(results)).toEqual(['already-stored', outcome]);
});

test('a batch with an idempotency key absorbs puts too', async () => {
  const { rounds, put, send } = newSpace();
  await send([put('Oslo'), put('Graz')], { idempotencyKey: 'once' });
  expect(rounds).toEqual([['Graz']]);
});

test('a batch of a stream waits only for those with which it shares a key', async () => {
  const { put } = newSpace();
  const order = new KeyOrder();
  const begun: string[] = [];
  const stored = [{ outcome: 'stored' }, { outcome: 'stored' }];
  let finishFirst;
  const puts = (...keys: string[]) => keys.map((key) => put(key, {}, key));
  const first = order.store(puts('a', 'b'), () => new Promise((resolve) => (finishFirst = resolve)));
  const others = ['b', 'c'].map((key) => order.store(puts(key), async () => (begun.push(key), stored)));
  await others[1];
  expect(begun).toEqual(['c']);
  finishFirst(stored);
  await Promise.all([first, ...others]);
  expect(begun).toEqual(['c', 'b']);
});
