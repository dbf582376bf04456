import { describe, expect, test } from 'vitest';
import {
  addressOf,
  CoreHarness,
  claim,
  clusterHeader,
  generationOfTests,
  id,
  identity,
  readable,
} from '../../../test/swim-fixtures.js';
import { encodePacket } from '../transport/codec.js';
import { noMetadata, type Address } from './member.js';
import type { IdConflict, SwimEffect } from '../messages.js';

const elsewhere = addressOf('elsewhere');

/** Node `a`, which has not joined and asks these seeds. The stream ids are the positions of the seeds, from 1. */
function asking(...seeds: string[]): { bench: CoreHarness; effects: readonly SwimEffect[] } {
  const bench = new CoreHarness();
  bench.dispatch({ kind: 'seeds-resolved', addresses: seeds.map(addressOf) });
  return { bench, effects: bench.dispatch({ kind: 'check-id-conflict', request: 5 }) };
}

const answer = (bench: CoreHarness, stream: number, from: string, ...claims: ReturnType<typeof claim>[]) =>
  bench.frame(stream, identity(from), ...claims, claim(from), { kind: 'sync-done' });
const finished = (more: object): object => ({
  kind: 'inquiry-finished',
  request: 5,
  namesake: undefined,
  contacted: [],
  failed: [],
  ...more,
});
const conflict = (address: Address, generation: number): IdConflict => ({ address, generation, metadata: noMetadata });
const ack = { kind: 'ack', seq: 0, unknownSender: true } as const;

test('a seed is asked which member it knows under this id, and learns nothing about this node', () => {
  const { effects } = asking('b');
  expect(readable(effects)).toEqual([
    { kind: 'open-stream', stream: 1, to: addressOf('b'), says: [{ kind: 'sync-wants', ids: [id('a')] }] },
  ]);
});

test('no member has the id: there is no conflict, and claims in the answer are ignored', () => {
  const { bench } = asking('b');
  expect(answer(bench, 1, 'b', claim('c'))).toEqual([
    { kind: 'close-stream', stream: 1 },
    finished({ contacted: [addressOf('b')] }),
  ]);
  expect(bench.states()).toEqual({ a: 'alive' });
  expect(bench.core.phase).toBe('idle');
});

describe('a seed knows the id at another address', () => {
  const held = () => {
    const { bench } = asking('b');
    return { bench, effects: answer(bench, 1, 'b', claim('a', 'alive', { address: elsewhere, generation: 900 })) };
  };

  test('so that address is pinged', () => {
    expect(readable(held().effects)).toMatchObject([
      { kind: 'close-stream', stream: 1 },
      { kind: 'open-stream', stream: 2, to: elsewhere, says: [{ kind: 'ping', target: 'a' }] },
    ]);
  });

  test('and a process answers with this id: a conflict, reported with what that process publishes', () => {
    const { bench } = held();
    expect(readable(bench.frame(2, identity('a', 3, 900), ack))).toEqual([
      { kind: 'close-stream', stream: 2 },
      {
        kind: 'open-stream',
        stream: 3,
        to: elsewhere,
        says: [{ kind: 'metadata-pull', generation: 900, version: 1 }],
      },
    ]);
    const bytes = Uint8Array.of(7);
    expect(bench.frame(3, identity('a', 3, 900), { kind: 'metadata', generation: 900, version: 2, bytes })).toEqual([
      { kind: 'close-stream', stream: 3 },
      finished({
        namesake: { address: elsewhere, generation: 900, metadata: { version: 2, bytesLength: 1, bytes } },
        contacted: [addressOf('b')],
      }),
    ]);
  });

  test('and a process answers with this id, and does not say what it publishes: a conflict', () => {
    const { bench } = held();
    bench.frame(2, identity('a', 3, 900), ack);
    expect(bench.dispatch({ kind: 'stream-closed', stream: 3, reason: 'closed' })).toEqual([
      finished({ namesake: conflict(elsewhere, 900), contacted: [addressOf('b')] }),
    ]);
  });

  test('and nothing answers: that process has ended', () => {
    expect(held().bench.dispatch({ kind: 'stream-closed', stream: 2, reason: 'refused' })).toEqual([
      finished({ contacted: [addressOf('b')] }),
    ]);
  });

  test('and another member answers, which has taken over the address', () => {
    expect(held().bench.frame(2, identity('d'), ack)).toEqual([
      { kind: 'close-stream', stream: 2 },
      finished({ contacted: [addressOf('b')] }),
    ]);
  });

  test('and does not answer: the check waits until the stream times out', () => {
    const { bench } = held();
    expect(bench.runMs(4_999)).toEqual([]);
    expect(bench.runMs(1)).toEqual([{ kind: 'close-stream', stream: 2 }, finished({ contacted: [addressOf('b')] })]);
  });

  test('as dead: the address is pinged nevertheless, because the seed may be wrong', () => {
    const { bench } = asking('b');
    answer(bench, 1, 'b', claim('a', 'dead', { address: elsewhere, generation: 900 }));
    bench.frame(2, identity('a', 3, 900), ack);
    expect(bench.dispatch({ kind: 'stream-closed', stream: 3, reason: 'closed' })).toEqual([
      finished({ namesake: conflict(elsewhere, 900), contacted: [addressOf('b')] }),
    ]);
  });

  test('as do several others: the address is pinged once', () => {
    const { bench } = asking('b', 'c');
    const twin = claim('a', 'alive', { address: elsewhere, generation: 900 });
    const effects = [...answer(bench, 1, 'b', twin), ...answer(bench, 2, 'c', twin)];
    expect(effects.filter(({ kind }) => kind === 'open-stream')).toHaveLength(1);
  });
});

test('a seed knows the id at this node’s own address: that was an earlier process of this node, so nothing is pinged', () => {
  const { bench } = asking('b');
  expect(answer(bench, 1, 'b', claim('a', 'alive', { generation: 900 }))).toEqual([
    { kind: 'close-stream', stream: 1 },
    finished({ contacted: [addressOf('b')] }),
  ]);
});

test('a seed that answers with this id is itself the conflict, even if it started in the same second', () => {
  const { bench } = asking('b');
  bench.frame(1, identity('a'), claim('a'), { kind: 'sync-done' });
  expect(bench.dispatch({ kind: 'stream-closed', stream: 2, reason: 'closed' })).toEqual([
    finished({ namesake: conflict(addressOf('b'), generationOfTests) }),
  ]);
});

test('without seeds, and if none answers, there is no conflict', () => {
  expect(asking().effects).toEqual([finished({})]);
  const { bench } = asking('b');
  expect(bench.dispatch({ kind: 'stream-closed', stream: 1, reason: 'refused' })).toEqual([
    finished({ failed: [{ address: addressOf('b'), reason: 'refused' }] }),
  ]);
});

test('after the first answer the check waits a second for the others, not until their streams time out', () => {
  const { bench } = asking('b', 'c');
  answer(bench, 1, 'b');
  expect(bench.runMs(999)).toEqual([]);
  expect(bench.runMs(1)).toEqual([{ kind: 'close-stream', stream: 2 }, finished({ contacted: [expect.any(String)] })]);
});

test('a seed of another cluster with the same name does not count', () => {
  const bench = CoreHarness.withClusterId({ clusterId: 'one' });
  bench.dispatch({ kind: 'seeds-resolved', addresses: [addressOf('b')] });
  bench.dispatch({ kind: 'check-id-conflict', request: 5 });
  const bytes = encodePacket(clusterHeader('two'), {
    from: identity('a'),
    messages: [claim('a', 'alive', { address: elsewhere }), { kind: 'sync-done' }],
  });
  expect(bench.dispatch({ kind: 'stream-received', stream: 1, from: addressOf('b'), bytes })).toEqual([
    { kind: 'rejected', reason: 'other-cluster-id', from: addressOf('b') },
    { kind: 'close-stream', stream: 1 },
    finished({ failed: [{ address: addressOf('b'), reason: 'other-cluster-id' }] }),
  ]);
});

test('a node without a cluster id does not learn one from the check', () => {
  const { bench } = asking('b');
  const bytes = encodePacket(clusterHeader('one'), {
    from: identity('b'),
    messages: [{ kind: 'cluster-id', clusterId: 'one' }, { kind: 'sync-done' }],
  });
  expect(bench.dispatch({ kind: 'stream-received', stream: 1, from: addressOf('b'), bytes })).toContainEqual(
    finished({ contacted: [addressOf('b')] }),
  );
  expect(bench.core.clusterId).toBeUndefined();
});

test('a node that supersedes the other process has a higher generation, which it keeps for its next start', () => {
  const { bench } = asking();
  const generation = generationOfTests + 100;
  expect(bench.dispatch({ kind: 'supersede', request: 6, generation })).toEqual(
    expect.arrayContaining([
      { kind: 'persist-generation', generation: generation + 1 },
      { kind: 'request-completed', request: 6 },
    ]),
  );
  expect(bench.core.self()).toMatchObject({ generation: generation + 1, state: 'alive' });
});

test('a join ends the check, and a node that has joined cannot start one', () => {
  const { bench } = asking('b');
  expect(bench.dispatch({ kind: 'join', request: 6 })).toContainEqual({
    kind: 'request-refused',
    request: 5,
    code: 'not_ready',
    message: expect.stringContaining('joining'),
  });
  expect(bench.dispatch({ kind: 'check-id-conflict', request: 7 })).toMatchObject([
    { kind: 'request-refused', request: 7, code: 'not_ready' },
  ]);
});
