import { instant, parseNodeId, Random } from '@engram/kernel';
import { initialState } from '@engram/placement';
import { contentOf, decodeAcceptorState } from '@engram/placement/internal/core';
import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { BuiltInCoordinator } from './built-in-coordinator.js';
import { cachedMapCodec } from './cached-map-codec.js';

const map = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c'])]);
const first = initialState(contentOf(map), map.voters).accepted.state;
const self = map.voters[1];

/**
 * The voter `b` has stored a version 4 that was never chosen, and hears nothing of the version 4 that deposes `old`. Runs a script, in
 * which a number lets milliseconds pass, and returns its answers.
 */
function answersOf(script) {
  const answers = [];
  const ballot = { round: 5, proposer: 'c.1' };
  let disk = { promised: ballot, accepted: { ballot, state: { ...first, version: 4 } } };
  let [ms, round] = [0, 5];
  let [voter, writing] = [];
  const now = () => instant(ms * 1_000);
  const ports = {
    persist: (bytes) => (writing = decodeAcceptorState(bytes, cachedMapCodec).message),
    send(to, { kind, reply, message }) {
      if (message?.to === 'proposer') answers.push(message.reply.kind);
      if (kind === 'lease-reply') answers.push(`${to} ${reply.kind}${reply.unknownForMs === 0 ? ' with word' : ''}`);
    },
    knows: () => true,
    isRunning: () => false,
    isDiskFull: () => false,
    heardOfVersion() {},
  };
  const renew = (from, mapEpoch) =>
    voter.received(
      parseNodeId(from),
      { kind: 'lease-request', request: { kind: 'renew', attempt: 1, mapEpoch } },
      now(),
    );
  const propose = (version, at = ++round) => {
    const vote = { ballot: { round: at, proposer: 'a.1' }, state: { ...first, version } };
    const request = { kind: 'accept', storageId: self.storageId, ...vote };
    voter.received(parseNodeId('a'), { kind: 'register', message: { to: 'acceptor', request } }, now());
  };
  const steps = {
    /** No other voter answers its check, so it goes on alone after half a second. */
    restart() {
      writing = undefined;
      voter = new BuiltInCoordinator({ now: now(), self, acceptor: disk, fresh: false }, {}, Random.fromSeed(1), ports);
      renew('other', 1);
      ms += 500;
      voter.wake({ kind: 'wake' }, now());
      answers.pop();
    },
    sync() {
      if (!writing) return;
      [disk, writing] = [writing, undefined];
      voter.persisted(now());
    },
    heir: () => renew('heir', 4),
    old: () => renew('old', 3),
    late: () => propose(3),
    outdated: () => propose(3, 4),
    next: () => propose(4),
  };
  for (const step of `restart 5000 ${script}`.split(' ')) {
    if (step in steps) steps[step]();
    else ms += Number(step);
  }
  return answers.join();
}

test.each([
  ['heir late sync restart old', 'heir granted with word,old withheld'],
  ['heir restart late sync old', 'heir granted with word,old withheld'],
  ['heir restart late sync restart old', 'heir granted with word,old withheld'],
  ['late heir sync restart old', 'heir withheld,accepted,old granted'],
  ['late next heir sync restart old', 'heir withheld,accepted,old granted'],
])('a voter that has told a successor to begin renews no older lease: "%s" leads to %s', (script, expected) => {
  expect(answersOf(script)).toBe(expected);
});

test.each([
  ['late sync old', 'accepted,old granted with word'],
  ['restart 1600 late sync', 'accepted'],
  ['heir next sync', 'heir granted with word,accepted'],
  ['heir outdated', 'heir granted with word,refused'],
])('a vote that nobody relies on can be replaced: "%s" leads to %s', (script, expected) => {
  expect(answersOf(script)).toBe(expected);
});
