import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import type { ClusterMap, LeaseRequest, Voter } from '@engram/placement/core';
import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../test/maps.js';
import { Failovers } from './failovers.js';

/** A controller whose voters and replicas answer as far as a test allows. */
class Steward {
  readonly said: string[] = [];
  readonly takeovers: Failovers;
  answering: readonly NodeId[] = [];
  readonly fencedEpochs = new Set<number>();
  leaseMs = 0;
  /** Runs before the next proposal, which is then refused. */
  overtake: (() => void) | undefined;
  #now = 0 as Instant;
  #due: (() => void)[] = [];

  constructor(public map: ClusterMap) {
    this.takeovers = new Failovers({
      inquire: (to, request) => this.#due.push(() => this.#leaseAnswered(to, request)),
      fence: (copy, partition, epoch) => {
        this.fencedEpochs.add(epoch);
        if (this.answering.includes(copy))
          this.#due.push(() => this.takeovers.fenced(partition, epoch, copy, { epoch: 1, seq: 5 }, this.#now));
      },
      change: (_expectedEpoch, content, then) =>
        this.#due.push(() => {
          const { overtake } = this;
          this.overtake = undefined;
          if (overtake) overtake();
          else this.map = { ...map, ...content };
          then(!overtake, this.map, this.#now);
        }),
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
        { kind: 'state', attempt: request.attempt, node: request.node, runsOutInMs: this.leaseMs },
        this.#now,
      );
  }
}

const map = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c']), placed('a', ['b', 'c']), placed('b', ['a', 'c'])]);
const begins = 'info taking over from a node that is gone: a promoted=- waiting=-';
const waits =
  'warn partitions of a node that is gone take no writes: too few of their replicas respond to choose a primary: a promoted=0 waiting=2';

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

/** A failover of `a` whose first proposal loses to a new epoch of `a`. The lease then lasts `leaseMs`. */
function overtakenByPrimary(leaseMs: number): Steward {
  const steward = new Steward(map);
  steward.answering = [node('b'), node('c')];
  steward.overtake = () => {
    steward.map = { ...map, version: 8, table: map.table.with(0, placed('a', ['b', 'c'], { epoch: 3 })) };
    steward.leaseMs = leaseMs;
  };
  return steward;
}

test('a primary that opens a new epoch and renews its lease is not fenced again', () => {
  const steward = overtakenByPrimary(700);
  steward.look(['a'], 5_000);
  expect([...steward.fencedEpochs]).toEqual([2]);
  expect(steward.map.table[0]).toMatchObject({ primary: 'a', epoch: 3 });
});

test('a primary that opened a new epoch before it died is replaced without a pause', () => {
  const steward = overtakenByPrimary(0);
  steward.look(['a'], 200);
  expect(steward.map.table[0]).toMatchObject({ primary: 'b', epoch: 4 });
});
