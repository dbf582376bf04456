import { setTimeout } from 'node:timers/promises';
import { isLater, slotOfKey } from '@engram/memory/internal/node';
import { expect, onTestFinished, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';

const slot = slotOfKey('city');
const city = (content: string, tags: string[] = []) => ({
  space: notes,
  content,
  tags,
  metadata: { 'engram.key': 'city' },
});
const outcomeOf = (call: Promise<{ outcome?: string }>) =>
  call.then(
    ({ outcome = 'ok' }) => outcome,
    ({ code }) => code,
  );

/** A primary whose key has a memory. Each later write reaches its replicas, or fails to, when the test says so. */
async function slowPrimary() {
  const node = await engineWithReplicas();
  const { engine, replicas } = node;
  replicas.format = 5;
  const { memory: first } = await engine.store(city('Lives in Bern'));
  const inFlight: ((succeeds: boolean) => void)[] = [];
  replicas.answers = (call) => call === 'confirm at local' || new Promise((resolve) => inFlight.push(resolve));
  onTestFinished(() => inFlight.forEach((settle) => settle(false)));
  const appended = (count: number) => expect.poll(() => inFlight.length, { interval: 1 }).toBe(count);
  const shown = () => engine.list(notes, { limit: 9 }).memories.map(({ content }) => content);
  return { ...node, first, inFlight, appended, shown };
}

test('puts of one key are in flight together, and each is shown and acknowledged at its own commit', async () => {
  const { engine, replicas, inFlight, appended, shown } = await slowPrimary();
  const oslo = engine.store(city('Lives in Oslo'));
  await appended(1);
  const graz = engine.store(city('Lives in Graz'), { ack: 'all' });
  await appended(2);
  expect([shown(), replicas.calls.slice(-2)]).toEqual([['Lives in Bern'], ['store at quorum', 'store at all']]);
  inFlight[0]!(true);
  const { memory } = await oslo;
  expect([shown(), engine.get(notes, slot)]).toEqual([['Lives in Oslo'], memory]);
  expect((await engine.recall({ spaces: [notes], cue: { text: 'lives' }, limit: 9 })).memories).toMatchObject([
    { memory },
  ]);
  inFlight[1]!(true);
  expect(isLater((await graz).memory.id, memory.id)).toBe(true);
  expect(shown()).toEqual(['Lives in Graz']);
});

test('puts that have diverged together lose against one put of the next primary', async () => {
  const { engine, first, inFlight, appended } = await slowPrimary();
  const puts = [];
  for (const content of ['Oslo', 'Graz', 'Rome']) await appended(puts.push(engine.store(city(content))));
  for (const settle of inFlight) settle(true);
  const next = await engineWithReplicas('two');
  Object.assign(next.replicas, { format: 5, epoch: 2 });
  await next.engine.backup.restore([{ kind: 'store', memory: first }]);
  await next.engine.store(city('Turin'));
  await next.engine.backup.restore((await Promise.all(puts)).map(({ memory }) => ({ kind: 'store', memory })));
  expect(next.engine.get(notes, slot).content).toBe('Turin');
});

test.each([
  ['a condition', (engine, { id }) => engine.store(city('Rome'), { ifVersion: id }), 'version_conflict'],
  ['a retry', (engine) => engine.store(city('Oslo'), { idempotencyKey: 'once' }), 'already-stored'],
  ['a forget', (engine) => engine.forget(notes, slot), 'ok'],
])('%s is judged only against puts that a quorum has', async (_, write, outcome) => {
  for (const succeeds of [true, false]) {
    const { engine, replicas, first, inFlight, appended } = await slowPrimary();
    const oslo = engine.store(city('Oslo'), { idempotencyKey: 'once' });
    await appended(1);
    void outcomeOf(engine.store(city('Graz')));
    await appended(2);
    const judged = outcomeOf(write(engine, first));
    replicas.answers = () => true;
    inFlight[0]!(true);
    await oslo;
    inFlight[1]!(succeeds);
    expect(await judged).toBe(succeeds ? outcome : 'unavailable');
  }
});

test.each([
  ['another write waits', ({ engine, first }) => void engine.forget(notes, first.id)],
  ['the epoch has changed', ({ replicas }) => void replicas.epoch++],
])('no put joins those in flight once %s', async (_, change) => {
  const node = await slowPrimary();
  const { engine, replicas, inFlight, appended } = node;
  const oslo = engine.store(city('Oslo'));
  await appended(1);
  change(node);
  const graz = engine.store(city('Graz'));
  // The log is written in order.
  await replicas.confirm(0, 'local');
  expect(replicas.calls.filter((call) => call.startsWith('store'))).toHaveLength(2);
  replicas.answers = () => true;
  inFlight[0]!(true);
  await Promise.all([oslo, graz]);
  expect(engine.get(notes, slot).content).toBe('Graz');
});

test('a filter needs a quorum while a put that it cannot see may still be shown', async () => {
  const { engine, replicas, inFlight, appended } = await slowPrimary();
  const puts = [engine.store(city('Oslo', ['secret'])), engine.store(city('Graz'))].map(outcomeOf);
  await appended(2);
  for (const settle of inFlight) settle(false);
  await Promise.all(puts);
  const forget = () => outcomeOf(engine.erasure.forgetMatching(notes, { tag: 'secret', confirm: true }));
  replicas.answers = () => false;
  expect(await forget()).toBe('unavailable');
  replicas.answers = () => true;
  expect([await forget(), engine.get(notes, slot).content]).toEqual(['ok', 'Graz']);
});

test('the puts of one key in a batch share one commit', async () => {
  const { engine, replicas } = await slowPrimary();
  replicas.answers = () => true;
  const results = await engine.storeBatch(['Oslo', 'Graz', 'Rome'].map((content) => city(content)));
  expect(new Set(results.map(({ memory }) => memory.id)).size).toBe(3);
  expect([replicas.calls.at(-1), engine.get(notes, slot).content]).toEqual(['store,store,store at quorum', 'Rome']);
});

test.each([1, 8])('a filter gets its turn while %i matching keys are put without a pause', async (keys) => {
  const { engine, replicas } = await slowPrimary();
  let commits = 0;
  // Commits end at different times, and the puts stop after a thousand.
  replicas.answers = () => setTimeout(commits++ % 3, true);
  let isForgetting = true;
  const putSteadily = async (key: string) => {
    while (isForgetting && commits < 1_000)
      await engine.store({ ...city('Oslo', ['busy']), metadata: { 'engram.key': key } });
  };
  const puts = Array.from({ length: 3 * keys }, (_, at) => putSteadily(`key${at % keys}`));
  while (commits < 6 * keys) await setTimeout(1);
  const { matched } = await engine.erasure.forgetMatching(notes, { tag: 'busy', confirm: true });
  isForgetting = false;
  await Promise.all(puts);
  expect(matched).toBeGreaterThan(0);
  expect(commits).toBeLessThan(1_000);
});
