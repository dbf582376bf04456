import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import type { ClusterMap, LeaseRequest, Voter } from '@engram/placement/core';
import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../test/maps.js';
import { Failovers } from './failovers.js';

/** A controller whose voters report every lease as expired, and whose replicas answer as far as a test allows. */
class Steward {
  readonly said: string[] = [];
  readonly takeovers: Failovers;
  answering: readonly NodeId[] = [];
  #now = 0 as Instant;
  #due: (() => void)[] = [];

  constructor(public map: ClusterMap) {
    this.takeovers = new Failovers({
      inquire: (to, request) => this.#due.push(() => this.#leaseAnswered(to, request)),
      fence: (copy, partition, epoch) => {
        if (this.answering.includes(copy))
          this.#due.push(() => this.takeovers.fenced(partition, epoch, copy, { epoch: 1, seq: 5 }, this.#now));
      },
      change: (_expectedEpoch, content, then) =>
        this.#due.push(() => then(true, (this.map = { ...map, ...content }), this.#now)),
      isSettled: () => true,
      notice: (level, what, { node: gone, promoted = '-', waiting = '-' }) =>
        this.said.push(`${level} ${what}: ${gone} promoted=${promoted} waiting=${waiting}`),
    });
  }

  /** Starts failovers for the failed nodes every 200 ms, for `forMs`. */
  look(gone: readonly string[], forMs: number): void {
    for (const end = plusMs(this.#now, forMs); this.#now < end; this.#now = plusMs(this.#now, 200)) {
      this.takeovers.startFor(gone.map(node), this.map, this.#now);
      this.takeovers.wake(this.#now);
      for (let next = this.#due.shift(); next; next = this.#due.shift()) next();
    }
  }

  #leaseAnswered(to: Voter, request: LeaseRequest): void {
    if (request.kind === 'inquire')
      this.takeovers.leaseAnswered(
        to,
        { kind: 'state', attempt: request.attempt, node: request.node, runsOutInMs: 0 },
        this.#now,
      );
  }
}

const map = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c']), placed('a', ['b', 'c']), placed('b', ['a', 'c'])]);
const begins = 'info taking over from a node that is gone: a promoted=- waiting=-';
const waits =
  'warn partitions of a node that is gone take no writes: too few of their replicas answer to choose a primary: a promoted=0 waiting=2';

test('partitions that wait for replicas are reported once, however often the failover is repeated', () => {
  const steward = new Steward(map);
  steward.look(['a'], 60_000);
  expect(steward.said).toEqual([begins, waits]);
});

test('the end of that wait is reported', () => {
  const steward = new Steward(map);
  steward.look(['a'], 5_000);
  steward.answering = [node('b'), node('c')];
  steward.look(['a'], 1_000);
  expect(steward.said).toEqual([begins, waits, 'info took over from a node: a promoted=2 waiting=0']);
});

test('a node that returned and fails again is reported again', () => {
  const steward = new Steward(map);
  steward.look(['a'], 5_000);
  steward.look([], 2_000);
  steward.look(['a'], 5_000);
  expect(steward.said).toEqual([begins, waits, begins, waits]);
});
