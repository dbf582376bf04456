import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { VoteCheck } from './vote-check.js';

test.each([
  [false, false, 500],
  [false, true, 500],
  [undefined, false, 500],
  [undefined, true, 2_500],
  [true, false, 2_500],
])(
  'a restarted voter waits for a silent one (running: %s, after an outage: %s) for %i ms',
  (isRunning, isOutage, waitMs) => {
    const voters = ['a', 'b', 'c'].map((id) => ({ id, storageId: id }));
    const ports = { send() {}, adopt() {}, isRunning: () => isRunning };
    const check = new VoteCheck(voters[0], { state: { voters } }, ports);
    let now = 0;
    if (isOutage) check.askedBy('b', now);
    check.answered('b', { kind: 'refused' }, now);
    while (check.isHolding) check.wake((now = check.nextWake));
    expect(now).toBe(plusMs(0, waitMs));
  },
);

test('a voter whose disk is from before its first vote adopts that of the others', () => {
  const voters = ['a', 'b', 'c'].map((id) => ({ id, storageId: id }));
  const adopted: number[] = [];
  const ports = {
    send() {},
    members: () => voters,
    mayAdopt: () => true,
    adopt: ({ ballot }) => adopted.push(ballot.round),
  };
  const check = new VoteCheck(voters[0], undefined, ports);
  const showing = (round: number) => ({
    kind: 'readout',
    accepted: { ballot: { round, proposer: 'b.1' }, state: { voters } },
  });
  check.answered('b', showing(3), 0);
  expect(check.isHolding).toBe(true);
  check.answered('c', showing(7), 0);
  expect([check.isHolding, adopted]).toEqual([false, [7]]);
});

test('an unfinished change of voters does not hide the later vote of the one that it would remove', () => {
  const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((id) => ({ id, storageId: id }));
  const vote = (round: number, state = { voters: [a, b, c] }) => ({ ballot: { round, proposer: 'c.1' }, state });
  const adopted: number[] = [];
  const check = new VoteCheck(b, vote(1), {
    send() {},
    mayAdopt: () => true,
    adopt: ({ ballot }) => adopted.push(ballot.round),
  });
  check.answered('c', { kind: 'readout', accepted: vote(5, { voters: [b, c, d], previousVoters: [a, b, c] }) }, 0);
  check.answered('d', { kind: 'readout' }, 0);
  check.answered('a', { kind: 'readout', accepted: vote(6) }, 0);
  expect(adopted).toEqual([6]);
});
