import { instant, parseNodeId, Random } from '@engram/kernel';
import { contentOf, initialState, type MapContent, type RegisterRequest } from '@engram/placement/core';
import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { RegisterParticipant } from './register-participant.js';

test('a read does not wait behind a change, and the next change begins above the round that the read has found', () => {
  const map = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c'])]);
  const content = contentOf(map);
  const state = initialState(content, map.voters).accepted!.state;
  const sent: RegisterRequest<MapContent>[] = [];
  const participant = new RegisterParticipant(parseNodeId('d'), 'disk-d', undefined, Random.fromSeed(1), {
    send: (_, message) => void (message.to === 'acceptor' && sent.push(message.request)),
    persist: () => undefined,
    accepted: () => undefined,
    knows: () => true,
    distrusted: () => undefined,
  });
  const now = instant(0);
  const outcomes: string[] = [];
  participant.learnChosen(state, now);
  participant.change(1, content, undefined, ({ kind }) => outcomes.push(`change ${kind}`), now);
  participant.read(({ kind }) => outcomes.push(`read ${kind}`), now);

  const { ballot } = sent.find(({ kind }) => kind === 'read')!;
  const accepted = { ballot: { round: 70, proposer: 'b.1' }, state: { ...state, version: 2, changeId: 'b.1#1' } };
  for (const { id, storageId } of map.voters)
    participant.received(id, { to: 'proposer', reply: { kind: 'readout', storageId, ballot, accepted } }, now);
  participant.learnChosen(accepted.state, now);
  participant.wake({ kind: 'wake' }, now);
  participant.change(2, content, undefined, () => undefined, now);

  expect(outcomes).toEqual(['read completed', 'change refused']);
  expect(sent.at(-1)).toMatchObject({ kind: 'prepare', ballot: { round: 71 } });
});
