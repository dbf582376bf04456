import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { instant, parseNodeId, Random } from '@engram/kernel';
import { wake } from '@engram/kernel/internal/core';
import { cases, seeds, someOf } from '../../../../tools/testing/test-tier.js';
import { isLinearizable } from '../../test/exhaustive-register-checker.js';
import { registerViolation, type RegisterOperation } from '../../../../tools/testing/register-checker.js';
import { registerBugs, runRegister, type RegisterBug } from '../../test/register-world.js';
import { bytesCodec } from '../../test/bytes-codec.js';
import { Acceptor } from './acceptor.js';
import {
  decodeAcceptorState,
  decodeRegisterMessage,
  encodeAcceptorState,
  encodeRegisterMessage,
  type RegisterMessage,
} from './register-codec.js';
import { initialState, type RegisterState } from './register-messages.js';
import { Proposer, type ProposerEffect } from './proposer.js';
import { roundMax, type Ballot } from './ballot.js';
import type { Voter } from './quorum.js';

const at = (ms: number) => instant(ms * 1_000);
const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((id): Voter => ({ id: parseNodeId(id), storageId: `disk-${id}` })) as [
  Voter,
  Voter,
  Voter,
  Voter,
];
const ballot = (round: number, proposer = 'p'): Ballot => ({ round, proposer });
const first = (): RegisterState<string> => initialState('first', [a, b, c]).accepted!.state;

describe('an acceptor', () => {
  const acceptor = () => new Acceptor<string>('disk-a', initialState('first', [a, b, c]));
  const ask = (round: number) =>
    ({
      kind: 'request-received',
      from: b.id,
      request: { kind: 'prepare', storageId: 'disk-a', ballot: ballot(round), votersVersion: 1 },
    }) as const;

  test('replies only after the state in the reply is durable', () => {
    const voter = acceptor();
    expect(voter.handle(ask(5), at(0)).map(({ kind }) => kind)).toEqual(['persist']);
    // A refusal contains a promise, so it waits for the disk as well.
    expect(voter.handle(ask(4), at(1))).toEqual([]);
    const answers = voter.handle({ kind: 'persisted' }, at(2));
    expect(answers.map((effect) => effect.kind === 'send' && effect.reply.kind)).toEqual(['promise', 'refused']);
  });

  test('combines all requests that arrive during a write into the next write', () => {
    const voter = acceptor();
    voter.handle(ask(1), at(0));
    for (let round = 2; round <= 9; round++) expect(voter.handle(ask(round), at(0))).toEqual([]);
    const effects = voter.handle({ kind: 'persisted' }, at(1));
    expect(effects.map(({ kind }) => kind)).toEqual(['send', 'persist']);
    expect(voter.handle({ kind: 'persisted' }, at(2))).toHaveLength(8);
  });

  test('stops replying permanently when the disk fails', () => {
    const voter = acceptor();
    voter.handle(ask(1), at(0));
    expect(voter.handle({ kind: 'persist-failed' }, at(1))).toEqual([]);
    expect(voter.handle(ask(2), at(2))).toEqual([]);
  });

  test('does not vote in place of the previous disk of its node', () => {
    const voter = new Acceptor<string>('new-disk', undefined);
    const [effect] = voter.handle(ask(1), at(0));
    expect(effect).toMatchObject({ kind: 'send', reply: { kind: 'refused', reason: 'other-disk' } });
  });

  test('refuses requests based on replaced voters, and returns the new ones', () => {
    const state = { ...first(), version: 4, votersVersion: 4, voters: [a, b] };
    const voter = new Acceptor<string>('disk-a', { promised: ballot(3), accepted: { ballot: ballot(3), state } });
    const [effect] = voter.handle(ask(9), at(0));
    expect(effect).toMatchObject({
      kind: 'send',
      reply: { kind: 'refused', reason: 'older-voters', accepted: { state: { voters: [a, b] } } },
    });
  });

  test('ignores an implausibly high round or version, and reports the sender', () => {
    const voter = acceptor();
    expect(voter.handle(ask(roundMax), at(0))).toEqual([
      { kind: 'implausible', from: 'b', what: 'round', claimed: roundMax, known: 0 },
      expect.objectContaining({ kind: 'send', reply: expect.objectContaining({ reason: 'round-too-far' }) }),
    ]);
    const accept = {
      kind: 'accept',
      storageId: 'disk-a',
      ballot: ballot(2),
      state: { ...first(), version: 2 ** 40 },
    } as const;
    expect(voter.handle({ kind: 'request-received', from: b.id, request: accept }, at(0))).toMatchObject([
      { kind: 'implausible', what: 'version', known: 1 },
    ]);
    expect(voter.handle(ask(5), at(0)).map(({ kind }) => kind)).toEqual(['persist']);
  });

  test('ignores an implausibly high round on an empty disk too', () => {
    const voter = new Acceptor<string>('disk-a', undefined);
    expect(voter.handle(ask(roundMax), at(0))).toMatchObject([
      { kind: 'implausible', claimed: roundMax, known: 0 },
      { kind: 'send', reply: { kind: 'refused', reason: 'round-too-far' } },
    ]);
    expect(voter.handle(ask(1_000), at(0)).map(({ kind }) => kind)).toEqual(['persist']);
  });

  test('keeps at most 1024 replies waiting', () => {
    const voter = acceptor();
    voter.handle(ask(1), at(0));
    for (let round = 2; round <= 3_000; round++) voter.handle(ask(round), at(0));
    voter.handle({ kind: 'persisted' }, at(1));
    expect(voter.handle({ kind: 'persisted' }, at(2))).toHaveLength(1_024);
  });
});

describe('a proposer', () => {
  const proposer = () =>
    new Proposer<string>(a.id, Random.fromSeed(1), { voters: [a, b, c], previousVoters: undefined, votersVersion: 1 });
  const change = { kind: 'change', request: 1, expectedVersion: 1, value: 'second' } as const;
  const sends = (effects: readonly ProposerEffect<string>[]) =>
    effects.flatMap((effect) => (effect.kind === 'send' ? [{ to: effect.to, ...effect.request }] : []));
  const ballotOf = (effects: readonly ProposerEffect<string>[]): Ballot => sends(effects)[0]!.ballot;
  const promise = (voter: Voter, of: Ballot, state: RegisterState<string>, acceptedIn = ballot(0, '')) =>
    ({
      kind: 'reply-received',
      from: voter.id,
      reply: { kind: 'promise', storageId: voter.storageId, ballot: of, accepted: { ballot: acceptedIn, state } },
    }) as const;
  const accepted = (voter: Voter, of: Ballot) =>
    ({
      kind: 'reply-received',
      from: voter.id,
      reply: { kind: 'accepted', storageId: voter.storageId, ballot: of },
    }) as const;

  test('makes a change in two rounds of a majority', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle(change, at(0)));
    expect(core.handle(promise(a, attempt, first()), at(1))).toEqual([]);
    const accepts = sends(core.handle(promise(b, attempt, first()), at(2)));
    expect(accepts.map(({ kind, to }) => [kind, to])).toEqual([
      ['accept', 'a'],
      ['accept', 'b'],
      ['accept', 'c'],
    ]);
    core.handle(accepted(a, attempt), at(3));
    expect(core.handle(accepted(c, attempt), at(4))).toMatchObject([
      { kind: 'completed', request: 1, state: { version: 2, value: 'second' } },
    ]);
    expect(core.nextWake()).toBeUndefined();
  });

  const refuse = (core: Proposer<string>, of: Ballot, round: number, ms: number): void => {
    for (const { id, storageId } of [a, b]) {
      const promised = ballot(round);
      const reply = {
        kind: 'refused',
        storageId,
        ballot: of,
        reason: 'ballot',
        promised,
        accepted: undefined,
      } as const;
      core.handle({ kind: 'reply-received', from: id, reply }, at(ms));
    }
  };
  const theirs = { ...first(), version: 2, value: 'theirs', changeId: 'x' };

  test('outbids, after a pause, the rounds that others have begun meanwhile', () => {
    const core = proposer();
    refuse(core, ballotOf(core.handle(change, at(0))), 50, 1);
    expect(ballotOf(core.handle(wake, at(100))).round).toBe(151);
  });

  test('leaves four round trips to the proposer that has outbid it', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle(change, at(0)));
    for (const voter of [a, b]) core.handle(promise(voter, attempt, first()), at(30));
    refuse(core, attempt, 50, 60);
    expect(core.nextWake()).toBeGreaterThanOrEqual(at(180));
  });

  test('gives up a change as soon as another one is chosen, and keeps its waiting time for the repetition', () => {
    const core = proposer();
    refuse(core, ballotOf(core.handle(change, at(0))), 50, 1);
    core.handle({ kind: 'chosen', state: theirs, round: 60 }, at(1));
    expect(core.nextWake()).toBe(at(1));
    expect(core.handle(wake, at(1))).toEqual([
      { kind: 'refused', request: 1, refusal: { kind: 'version-mismatch', current: theirs } },
    ]);
    expect(ballotOf(core.handle({ ...change, expectedVersion: 2 }, at(30))).round).toBe(91);
  });

  test('learns from a chosen state that another proposer has completed its change, unless a later one hides it', () => {
    for (const [version, outcome] of [
      [2, { kind: 'completed' }],
      [3, { kind: 'refused', refusal: { kind: 'indeterminate' } }],
    ] as const) {
      const core = proposer();
      const attempt = ballotOf(core.handle(change, at(0)));
      core.handle(promise(a, attempt, first()), at(1));
      const [accept] = sends(core.handle(promise(b, attempt, first()), at(1)));
      const state = version === 2 && accept?.kind === 'accept' ? accept.state : { ...theirs, version };
      core.handle({ kind: 'chosen', state, round: 9 }, at(2));
      expect(core.handle(wake, at(2))).toMatchObject([outcome]);
    }
  });

  test('completes an unfinished change of voters before it makes its own change', () => {
    const core = proposer();
    const unfinished = {
      ...first(),
      version: 2,
      value: 'theirs',
      changeId: 'x',
      voters: [a, b, c, d],
      previousVoters: [a, b, c],
      votersVersion: 2,
    };
    const attempt = ballotOf(core.handle({ ...change, expectedVersion: 2 }, at(0)));
    // The new voter is asked too. Two of the three old voters are a majority of those, but not of the four.
    expect(sends(core.handle(promise(a, attempt, unfinished, ballot(1, 'x')), at(1))).map(({ to }) => to)).toEqual([
      'd',
    ]);
    expect(core.handle(promise(b, attempt, first()), at(1))).toEqual([]);
    const accepts = sends(core.handle(promise(d, attempt, first()), at(1)));
    expect(accepts[0]).toMatchObject({ kind: 'accept', state: unfinished });
    core.handle(accepted(a, attempt), at(2));
    core.handle(accepted(d, attempt), at(2));
    // The change of voters is chosen, so a new attempt builds on it.
    expect(sends(core.handle(accepted(b, attempt), at(2))).map(({ kind }) => kind)).toEqual([
      'prepare',
      'prepare',
      'prepare',
      'prepare',
    ]);
  });

  test('reports "indeterminate" if a voter may have accepted the change, and "unavailable" if none can have', () => {
    const core = proposer();
    core.handle({ ...change, timeoutMs: 300 }, at(0));
    core.handle(wake, at(250));
    expect(core.handle(wake, at(300))).toEqual([{ kind: 'refused', request: 1, refusal: { kind: 'unavailable' } }]);
    const attempt = ballotOf(core.handle({ ...change, request: 2, timeoutMs: 300 }, at(300)));
    core.handle(promise(a, attempt, first()), at(301));
    core.handle(promise(b, attempt, first()), at(301));
    core.handle(wake, at(551));
    expect(core.handle(wake, at(600)).at(0)).toEqual({
      kind: 'refused',
      request: 2,
      refusal: { kind: 'indeterminate', current: undefined },
    });
  });

  test('refuses to replace two voters at once, with the reason', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle({ ...change, voters: [a, d] }, at(0)));
    core.handle(promise(a, attempt, first()), at(1));
    core.handle(promise(b, attempt, first()), at(1));
    core.handle(accepted(a, attempt), at(2));
    const [effect] = core.handle(accepted(b, attempt), at(2));
    expect(effect).toMatchObject({
      refusal: { kind: 'bad-voters', problem: 'voters change one at a time, not 1 added and 2 removed' },
    });
  });

  const outbid = (voter: Voter, of: Ballot, round: number) =>
    ({
      kind: 'reply-received',
      from: voter.id,
      reply: {
        kind: 'refused',
        storageId: voter.storageId,
        ballot: of,
        reason: 'ballot',
        promised: ballot(round, 'z'),
        accepted: undefined,
      },
    }) as const;

  test('is not stopped by a single voter that claims to have promised the highest possible round', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle(change, at(0)));
    expect(core.handle(outbid(c, attempt, roundMax), at(1))).toEqual([]);
    core.handle(promise(a, attempt, first()), at(2));
    expect(sends(core.handle(promise(b, attempt, first()), at(2))).map(({ kind }) => kind)).toEqual([
      'accept',
      'accept',
      'accept',
    ]);
  });

  // A request skips one round for each of the 100 ms that it has waited.
  test('continues from the lowest round that a quorum would accept', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle(change, at(0)));
    core.handle(outbid(c, attempt, roundMax), at(1));
    core.handle(outbid(b, attempt, 7), at(1));
    expect(ballotOf(core.handle(wake, at(100))).round).toBe(8 + 100);
  });

  test('gives way to a proposer with a higher promise when the third voter does not reply', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle(change, at(0)));
    core.handle(promise(a, attempt, first()), at(1));
    core.handle(outbid(b, attempt, 7), at(1));
    core.handle(wake, at(50));
    expect(ballotOf(core.handle(wake, at(100))).round).toBe(8 + 100);
  });

  test('refuses requests when too many are waiting', () => {
    const core = proposer();
    for (let request = 0; request < 65; request++) core.handle({ kind: 'read', request }, at(0));
    expect(core.handle({ kind: 'read', request: 'late' }, at(0))).toEqual([
      { kind: 'refused', request: 'late', refusal: { kind: 'overloaded' } },
    ]);
  });

  test('ignores duplicate votes, votes of nodes that it did not ask, and votes for another attempt', () => {
    const core = proposer();
    const attempt = ballotOf(core.handle(change, at(0)));
    core.handle(promise(a, attempt, first()), at(1));
    expect(core.handle(promise(a, attempt, first()), at(1))).toEqual([]);
    expect(core.handle(promise({ ...b, storageId: 'another' }, attempt, first()), at(1))).toEqual([]);
    expect(core.handle(promise(b, ballot(1, 'somebody'), first()), at(1))).toEqual([]);
  });
});

describe('on the wire', () => {
  const bytes = Uint8Array.of(1, 2, 3);
  const state = { version: 3, value: bytes, changeId: 'p#1', voters: [a, b], previousVoters: [a], votersVersion: 3 };
  const at7 = { storageId: 'disk-a', ballot: ballot(7) };
  const messages: RegisterMessage<Uint8Array>[] = [
    { to: 'acceptor', request: { kind: 'prepare', ...at7, votersVersion: 2 } },
    { to: 'acceptor', request: { kind: 'accept', ...at7, state } },
    { to: 'acceptor', request: { kind: 'read', ...at7, votersVersion: 0 } },
    { to: 'proposer', reply: { kind: 'promise', ...at7, accepted: undefined } },
    { to: 'proposer', reply: { kind: 'accepted', ...at7 } },
    { to: 'proposer', reply: { kind: 'readout', ...at7, accepted: { ballot: ballot(6), state } } },
    {
      to: 'proposer',
      reply: {
        kind: 'refused',
        ...at7,
        reason: 'older-voters',
        promised: ballot(9),
        accepted: { ballot: ballot(6), state },
      },
    },
  ];

  test.each(messages)('a message is decoded as it was encoded: %j', (message) => {
    expect(decodeRegisterMessage(encodeRegisterMessage(message, bytesCodec), bytesCodec)).toEqual({
      kind: 'decoded',
      message,
    });
  });

  test('the highest numbers are decoded as they were encoded', () => {
    const highest = { ...state, version: roundMax, votersVersion: roundMax };
    const stored = { promised: ballot(roundMax), accepted: { ballot: ballot(roundMax), state: highest } };
    expect(decodeAcceptorState(encodeAcceptorState(stored, bytesCodec), bytesCodec)).toEqual({
      kind: 'decoded',
      message: stored,
    });
  });

  test('the encoding of version 1 never changes', () => {
    const hex = (each: Uint8Array): string => Array.from(each, (byte) => byte.toString(16).padStart(2, '0')).join('');
    expect(hex(encodeRegisterMessage(messages[0]!, bytesCodec))).toBe(
      '019400a66469736b2d61920 7a17002'.replace(' ', ''),
    );
    expect(hex(encodeRegisterMessage(messages[1]!, bytesCodec))).toBe(
      '019401a66469736b2d619207a1709603c403010203a370233192 92a161a66469736b2d6192a162a66469736b2d629192a161a66469736b2d6103'.replace(
        ' ',
        '',
      ),
    );
  });

  test('a stored state is decoded as it was encoded', () => {
    const stored = { promised: ballot(8), accepted: { ballot: ballot(7), state } };
    expect(decodeAcceptorState(encodeAcceptorState(stored, bytesCodec), bytesCodec)).toEqual({
      kind: 'decoded',
      message: stored,
    });
  });

  test('arbitrary bytes are decoded or rejected without an exception', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...messages),
        fc.array(fc.tuple(fc.nat(200), fc.nat(255)), { minLength: 1, maxLength: 4 }),
        (message, flips) => {
          const damaged = encodeRegisterMessage(message, bytesCodec).slice();
          for (const [place, byte] of flips) damaged[place % damaged.length] = byte;
          expect(['decoded', 'rejected']).toContain(decodeRegisterMessage(damaged, bytesCodec).kind);
        },
      ),
      { numRuns: cases(3_000) },
    );
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
        expect(decodeRegisterMessage(Uint8Array.of(1, ...noise), bytesCodec).kind).toBe('rejected');
      }),
      { numRuns: cases(1_000) },
    );
  });
});

describe('simulated', () => {
  test.each(seeds(...someOf([47, 46, 48, 49, 50, 51, 52, 53])))('the history of seed %i is linearizable', (seed) => {
    const { violation, recovered, quorumLeft } = runRegister(seed);
    expect(violation).toBeUndefined();
    expect(recovered || !quorumLeft).toBe(true);
  });

  test('a seed reproduces the same run @slow', () => expect(runRegister(9).hash).toBe(runRegister(9).hash));

  /** For each bug, a seed that reveals it. `register-sweep --bug` finds others. */
  const seedOf: Record<RegisterBug, number> = {
    'forget-promises': 718,
    'skip-the-durable-write': 4,
    'voters-known-at-birth': 195,
    'half-is-enough': 3,
    'read-locally': 2,
    'vote-from-amnesia': 305,
  };
  test.each(registerBugs)('the checker detects the planted bug %s @slow', (bug) => {
    expect(runRegister(seedOf[bug], bug).violation).toBeDefined();
    expect(runRegister(seedOf[bug]).violation).toBeUndefined();
  });
});

test('the checker agrees with an exhaustive search over all orders', async () => {
  const seen = fc.record({
    version: fc.integer({ min: 1, max: 4 }),
    value: fc.constantFrom('first', 'v0', 'v1', 'v2', 'v3'),
  });
  const shape = fc.record({
    write: fc.boolean(),
    expected: fc.integer({ min: 1, max: 3 }),
    from: fc.nat(8),
    lasts: fc.nat(6),
    result: fc.constantFrom('ok', 'ok', 'failed', 'unknown', 'none'),
    seen,
    sees: fc.boolean(),
  });
  let linearizable = 0;
  await fc.assert(
    fc.property(fc.array(shape, { minLength: 1, maxLength: 5 }), (shapes) => {
      const history = shapes.map((each, id): RegisterOperation => {
        const write = each.write ? { expectedVersion: each.expected, value: `v${id}` } : undefined;
        // Operations end at odd ticks and start at even ones, so that no two are equal.
        const invoked = each.from * 20 + 2 * id;
        const operation = { id, client: 'c', invoked, write };
        if (each.result === 'none') return operation;
        const result =
          write === undefined && each.result === 'failed' ? 'ok' : (each.result as 'ok' | 'failed' | 'unknown');
        const told =
          result === 'ok'
            ? write
              ? { version: each.expected + 1, value: write.value }
              : each.seen
            : result === 'failed' && each.sees
              ? each.seen
              : undefined;
        return { ...operation, answer: { at: invoked + each.lasts * 20 + 1, result, seen: told } };
      });
      const judged = registerViolation(history, 'first') === undefined;
      if (judged) linearizable++;
      expect(judged).toBe(isLinearizable(history, 'first'));
    }),
    { numRuns: cases(4_000) },
  );
  expect(linearizable).toBeGreaterThan(cases(4_000) / 10);
});
