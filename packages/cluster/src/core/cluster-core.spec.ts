import { crc32 } from 'node:zlib';
import { instant, parseClusterId, plusMs, Random, wake, type Instant } from '@engram/kernel';
import {
  Acceptor,
  clusterMapCodec,
  contentOf,
  decodeAcceptorState,
  initialState,
  replicasOf,
} from '@engram/placement/core';
import { emptyStart } from '@engram/replication/core';
import { describe, expect, test } from 'vitest';
import { cardOf, mapOf, node, placed, voter } from '../../test/maps.js';
import { ClusterCore } from './cluster-core.js';
import type { ClusterCoreStart } from './cluster-options.js';
import type { ClusterEffect } from './cluster-messages.js';
import { decodeControl, encodeControl, type ControlMessage } from './control-codec.js';

const clusterId = parseClusterId('0123456789abcdefghjkmnpqrs');
const start: ClusterCoreStart = {
  now: instant(1),
  card: cardOf('n1'),
  acceptor: undefined,
  fresh: true,
  replication: emptyStart,
};
const coreOf = (seed: number, more: Partial<ClusterCoreStart> = {}): ClusterCore =>
  new ClusterCore(
    Random.fromSeed(seed),
    crc32,
    { ...start, ...more },
    { founding: { partitions: 8, factor: 2, ack: 'quorum', partition: 'majority', strategy: 'zone_aware', expect: 3 } },
  );

test('the node that bootstraps a cluster places a replica of every partition on each node that it knows', () => {
  const core = coreOf(1);
  const others = [cardOf('n2'), cardOf('n3')].map((card) => ({ id: card.id, alive: true, card }));
  core.handle({ kind: 'members-changed', nodes: others }, start.now);
  const [vote] = core.handle({ kind: 'cluster-joined', clusterId, bootstraps: true }, start.now);
  const decoded = vote?.kind === 'persist-vote' ? decodeAcceptorState(vote.bytes, clusterMapCodec) : undefined;
  const map = decoded?.kind === 'decoded' ? decoded.message.accepted?.state.value : undefined;
  expect(map?.table.map((placement) => [...replicasOf(placement)].sort())).toEqual(Array(8).fill(['n1', 'n2', 'n3']));
});

describe('a node of three that asks for its lease', () => {
  const voters = ['n1', 'n2', 'n3'].map((name) => voter(name));
  const acceptor = initialState(contentOf(mapOf(['n1', 'n2', 'n3'], [placed('n1', ['n2', 'n3'])])), voters);
  const sent = (effects: readonly ClusterEffect[]): readonly ControlMessage[] =>
    effects.flatMap((effect) => (effect.kind === 'send-control' ? [decodeControl(effect.bytes)!] : []));
  const hear = (core: ClusterCore, message: ControlMessage, now: Instant, from = 'n2'): readonly ControlMessage[] =>
    sent(core.handle({ kind: 'control-received', from: node(from), bytes: encodeControl(message) }, now));
  const attemptIn = (messages: readonly ControlMessage[]): number =>
    messages.flatMap((message) => (message.kind === 'lease-request' ? [message.request.attempt] : []))[0]!;
  /** Starts the node, which reads the map from the other voters. Returns the number of its first lease request. */
  const started = (seed: number) => {
    const core = coreOf(seed, { acceptor, fresh: false });
    const [read] = sent(core.handle({ kind: 'cluster-joined', clusterId, bootstraps: false }, start.now));
    if (read?.kind !== 'register' || read.message.to !== 'acceptor') throw new Error('no read of the register');
    const answers = ['n2', 'n3'].flatMap((from) => {
      const request = { ...read.message.request, storageId: `${from}-disk` };
      const [reply] = new Acceptor(request.storageId, acceptor).handle(
        { kind: 'request-received', from: node('n1'), request },
        start.now,
      );
      if (reply?.kind !== 'send') throw new Error('no reply');
      // The first answer is for the check of the node's own vote.
      return [{ round: 0, proposer: 'n1.0' }, request.ballot].flatMap((ballot) =>
        hear(
          core,
          { kind: 'register', message: { to: 'proposer', reply: { ...reply.reply, ballot } } },
          start.now,
          from,
        ),
      );
    });
    return { core, attempt: attemptIn(answers) };
  };

  test('begins with another number in each run, so that answers to an earlier run do not count', () => {
    expect(started(1).attempt).not.toBe(started(2).attempt);
  });

  test('reads the register only if it is still refused a second later, because a read disturbs the change of the map', () => {
    const { core, attempt } = started(1);
    const readsAfterRefusal = (of: number, now: Instant): number =>
      hear(
        core,
        { kind: 'lease-reply', storageId: 'n2-disk', reply: { kind: 'withheld', attempt: of, mapEpoch: 2 } },
        now,
      ).filter(({ kind }) => kind === 'register').length;
    expect(readsAfterRefusal(attempt, start.now)).toBe(0);
    const later = plusMs(start.now, 1_000);
    expect(readsAfterRefusal(attemptIn(sent(core.handle(wake, later))), later)).toBe(2);
  });
});
