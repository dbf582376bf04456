/** The calls of a service beside those that Porcupine judges. Each throws a plain error if its result is wrong. */
import assert from 'node:assert/strict';
import type { EngramError, Random } from '@engram/kernel';
import type { ClusterNodeHandle, Store, Turn } from '../../../src/index.js';
import type { NamedStore } from '../../../src/node/store/named-store.js';
import type { Handle } from './world.js';

const wrong = (value: unknown): never => value as never;
const circle: unknown[] = [];
circle.push(circle);
const texts = ['a', 'é', 'b'.repeat(40), 'c'.repeat(300)];
const values = [['\0', -0], Number.MAX_SAFE_INTEGER, ...texts.map((text) => ({ user: 'ann', text }))];
const mistakes: readonly ((store: Store, key: string) => unknown)[] = [
  ...[() => 1, { url: new URL('a:b') }, circle, new Uint8Array(2 ** 20), '€'.repeat(2 ** 19)].map(
    (value) => (store: Store, key: string) => store.set(key, value),
  ),
  ...[{ ttlMs: 0 }, { ifAbsent: 1 }, { ifVersion: -1 }, { ifAbsent: true, ifVersion: 0 }].map(
    (options) => (store: Store, key: string) => store.set(key, 1, wrong(options)),
  ),
  ...[5, 'é'.repeat(600), '\ud800'].map((key) => (store: Store) => store.set(wrong(key), 1)),
  (store, key) => store.set(key, undefined),
  (store, key) => store.get(key, { consistency: wrong('any') }),
  (store, key) => store.update(key, wrong(1)),
  (store, key) => store.increment(key, NaN),
  (store, key) => store.increment(key, 2),
];

export class OtherCalls {
  readonly #random: Random;
  readonly #turns = new Map<string, Turn>();
  readonly #hits = new Map<string, number>();
  readonly #changes = { begun: 0, acknowledged: 0 };
  readonly #violate: (text: string) => void;
  #keys = 0;

  constructor(random: Random, violate: (text: string) => void) {
    this.#random = random;
    this.#violate = violate;
  }

  callAtRandom(node: Handle, countsHits: boolean): Promise<void> {
    const store = node.store('other') as NamedStore<unknown>;
    return this.#random.pick([
      () => this.#makeMistakes(store),
      ...('swim' in node ? [() => this.#takeTurn(node), () => this.#changeValue(node)] : []),
      () => this.#updateTogether(node.store('other')),
      ...(countsHits ? [() => this.#hit(store), () => this.#hit(store)] : []),
    ])();
  }

  async #makeMistakes(store: Store): Promise<void> {
    const [key, value] = [`clé${this.#keys++}`, this.#random.pick(values)];
    await store.set(key, value);
    for (const mistake of mistakes)
      if (this.#random.chance(0.3)) await assert.rejects(async () => mistake(store, key), `${mistake} is accepted`);
    assert.deepEqual(await store.get(key), value);
  }

  async #updateTogether(store: Store<number>): Promise<void> {
    const key = `sum${this.#keys++}`;
    const stop = store.watch(key, () => assert.fail('a listener that throws must stop nothing'));
    const add = () => store.update(key, async (sum = 0) => (await store.get(key), sum + 1));
    assert.deepEqual(await Promise.all([add(), add()]).finally(stop), [1, 2]);
    for (let round = 0; round < 2; round++) await store.update(key, () => undefined);
    const reads = (['lease', 'lease', 'quorum'] as const).map((consistency) => store.get(key, { consistency }));
    assert.deepEqual(await Promise.all(reads), [undefined, undefined, undefined]);
    await assert.rejects(store.update(key, async () => assert.fail()));
  }

  /** A crash may lose hits, but none may count twice. */
  async #hit(store: NamedStore<unknown>): Promise<void> {
    const [key, limit] = this.#random.pick([
      ['strict', 3],
      ['lax', 1_000],
    ] as const);
    const [verb, options] = [this.#random.pick(['tally', 'tally', 'tally-refused'] as const), { ttlMs: 6_000 }];
    this.#hits.set(key, (this.#hits.get(key) ?? 0) + 1);
    if (this.#random.chance(0.2)) store.increment(key, 0, options).catch(() => undefined);
    if (this.#random.chance(0.2)) await store.tally('tally', key, -1, limit, options);
    const tally = await store.tally(verb, key, 1, limit, options);
    const count = tally === 'unmet' ? await store.increment(key, 1, options) : tally!.value;
    assert.ok(count >= 1 && count <= this.#hits.get(key)!, `${count} hits are counted, of ${this.#hits.get(key)}`);
  }

  async #changeValue(node: ClusterNodeHandle): Promise<void> {
    await node.value<number>('brief').change((present) => (present ? undefined : 1));
    const changes = this.#changes;
    const { acknowledged } = changes;
    changes.begun++;
    const count = (await node.value<number>('count').change((present = 0) => present + 1))!;
    changes.acknowledged++;
    assert.ok(count > acknowledged && count <= changes.begun, `the value is ${count} after ${acknowledged} changes`);
  }

  async #takeTurn(node: ClusterNodeHandle): Promise<void> {
    const [random, over] = [this.#random, new AbortController()];
    const method = random.pick(['lock', 'tryLock', 'lead'] as const);
    const name = method === 'lead' ? 'leader' : 'lock';
    const work = async (turn: Turn): Promise<void> => {
      const before = this.#turns.get(name)?.token ?? 0;
      if (turn.token <= before) this.#violate(`turns: ${node.id} has token ${turn.token} after ${before}`);
      this.#turns.set(name, turn);
      await node.swim.host.sleep(random.pick([0, 100, 2_000]));
    };
    void node.swim.host.sleep(random.pick([5, 1_000, 4_000])).then(() => over.abort());
    await node[method](name, work, { signal: over.signal, leaseMs: random.pick([0, 300, 1_500]) }).catch(
      (error: EngramError) => {
        if (!over.signal.aborted) throw error;
      },
    );
    await node.leaderOf('leader');
  }
}
