import { describe, expect, test } from 'vitest';
import { instant, parseNodeId } from '@engram/kernel';
import { wake } from '@engram/kernel/internal/core';
import { seeds, someOf } from '../../../../tools/testing/test-tier.js';
import { leaseBugs, runLease, type LeaseBug } from '../../test/lease-world.js';
import { LeaseGranter } from './lease-granter.js';
import { LeaseHolder, type LeaseHolderEffect } from './lease-holder.js';
import type { LeaseReply, LeaseRequest } from './lease-messages.js';
import type { Voter } from './quorum.js';

const at = (ms: number) => instant(ms * 1_000);
const [a, b, c] = ['a', 'b', 'c'].map((id): Voter => ({ id: parseNodeId(id), storageId: `disk-${id}` })) as [
  Voter,
  Voter,
  Voter,
];
const electorate = { voters: [a, b, c], previousVoters: undefined };
const x = parseNodeId('x');
/** All leases have the same duration, so that the times below are easy to follow. */
const options = { driftPpm: 0, leastMs: 2_000, renewMs: 500 };

describe('a holder', () => {
  const holder = () => {
    const core = new LeaseHolder(x, options);
    core.handle({ kind: 'map-learned', mapEpoch: 3, electorate }, at(10_000));
    return core;
  };
  const granted = (attempt: number, more: Partial<Extract<LeaseReply, { kind: 'granted' }>> = {}): LeaseReply => ({
    kind: 'granted',
    attempt,
    mapEpoch: 3,
    others: [],
    unknownForMs: 0,
    ...more,
  });
  const hears = (core: LeaseHolder, from: Voter, reply: LeaseReply, ms: number) =>
    core.handle({ kind: 'reply-received', from, reply }, at(ms));

  test('holds its lease once a majority has granted it, counted from the time of the request', () => {
    const core = holder();
    expect(hears(core, a, granted(1), 10_100)).toEqual([]);
    expect(core.holdsLease(at(10_100))).toBe(false);
    expect(hears(core, b, granted(1), 10_300)).toEqual([{ kind: 'lease-held' }]);
    expect(core.holdsLease(at(11_999))).toBe(true);
    expect(core.holdsLease(at(12_000))).toBe(false);
  });

  test('renews its lease every half second, and reports when it has expired', () => {
    const core = holder();
    hears(core, a, granted(1), 10_000);
    hears(core, b, granted(1), 10_000);
    expect(core.nextWake()).toBe(at(10_500));
    expect(core.handle(wake, at(10_500))).toHaveLength(3);
    expect(core.handle(wake, at(12_000)).map(({ kind }) => kind)).toEqual(['lease-lost', 'send', 'send', 'send']);
  });

  test('renews in step with the other voters if it votes, and in its own rhythm if not', () => {
    const nextRenewal = ({ id }: Pick<Voter, 'id'>) => {
      const core = new LeaseHolder(id, options);
      core.handle({ kind: 'map-learned', mapEpoch: 3, electorate }, at(10_120));
      return core.nextWake();
    };
    expect([a, { id: x }].map(nextRenewal)).toEqual([at(10_500), at(10_620)]);
  });

  test('acknowledges only after a majority that knows the new map confirms that the previous lease has expired', () => {
    const core = holder();
    const placement = {
      epoch: 2,
      primary: x,
      followers: [],
      previousPrimaries: { nodes: [parseNodeId('old')], since: 3 },
    };
    hears(core, a, granted(1, { others: [{ node: parseNodeId('old'), runsOutInMs: 700 }] }), 10_000);
    hears(core, b, granted(1), 10_000);
    // After a start, one full lease duration must pass, because nothing is known of earlier voters. Only then do the
    // grants of the voters count.
    core.handle(wake, at(11_900));
    hears(core, a, granted(2), 11_900);
    hears(core, b, granted(2), 11_900);
    expect([core.mayAcknowledge(placement, at(11_950)), core.mayAcknowledge(placement, at(12_000))]).toEqual([
      false,
      true,
    ]);
    core.handle({ kind: 'map-learned', mapEpoch: 4, electorate }, at(12_500));
    const later = { ...placement, epoch: 3, previousPrimaries: { nodes: [parseNodeId('old')], since: 4 } };
    expect(core.mayAcknowledge(later, at(12_500))).toBe(false);
    hears(core, b, granted(3, { mapEpoch: 4 }), 12_510);
    hears(core, a, granted(3, { mapEpoch: 4, others: [{ node: parseNodeId('old'), runsOutInMs: 300 }] }), 12_510);
    expect([core.mayAcknowledge(later, at(12_800)), core.mayAcknowledge(later, at(12_810))]).toEqual([false, true]);
  });

  test('has no lease after a suspension of the machine until a majority grants a new request', () => {
    const core = holder();
    hears(core, a, granted(1), 10_000);
    hears(core, b, granted(1), 10_000);
    expect(core.handle({ kind: 'slept' }, at(10_100)).map(({ kind }) => kind)).toEqual([
      'lease-lost',
      'send',
      'send',
      'send',
    ]);
    hears(core, c, granted(1), 10_110);
    hears(core, a, granted(2), 10_110);
    expect(core.holdsLease(at(10_110))).toBe(false);
    hears(core, b, granted(2), 10_120);
    expect(core.holdsLease(at(10_120))).toBe(true);
  });

  test('keeps its lease when the voters change, but not beyond what the former voters have granted', () => {
    const core = holder();
    hears(core, a, granted(1), 10_000);
    hears(core, b, granted(1), 10_000);
    const [d, e] = ['d', 'e'].map((id): Voter => ({ id: parseNodeId(id), storageId: `disk-${id}` }));
    const larger = { voters: [...electorate.voters, d!, e!], previousVoters: undefined };
    core.handle({ kind: 'map-learned', mapEpoch: 4, electorate: larger }, at(10_100));
    expect([core.holdsLease(at(11_999)), core.holdsLease(at(12_000))]).toEqual([true, false]);
  });

  test('ignores answers to an earlier run of its process', () => {
    const core = new LeaseHolder(x, options, 100);
    core.handle({ kind: 'map-learned', mapEpoch: 3, electorate }, at(10_000));
    for (const voter of [a, b]) hears(core, voter, granted(1), 10_001);
    expect(core.holdsLease(at(10_001))).toBe(false);
    for (const voter of [a, b]) hears(core, voter, granted(101), 10_002);
    expect(core.holdsLease(at(10_002))).toBe(true);
  });

  test('requests 0.7 seconds, more while renewals are slow, and less again later', () => {
    const core = new LeaseHolder(x, { driftPpm: 0 });
    const renewed = (ms: number, answeredMs: number) => {
      const [first] =
        ms === 10_000
          ? core.handle({ kind: 'map-learned', mapEpoch: 3, electorate }, at(ms))
          : core.handle(wake, at(ms));
      const { attempt, forMs } = (first as Extract<LeaseHolderEffect, { kind: 'send' }>).request as Extract<
        LeaseRequest,
        { kind: 'renew' }
      >;
      for (const voter of [a, b]) hears(core, voter, granted(attempt), answeredMs);
      return forMs;
    };
    expect([
      renewed(10_000, 10_001),
      renewed(10_300, 10_301),
      renewed(10_600, 11_300),
      renewed(11_300, 11_301),
    ]).toEqual([700, 700, 700, 2_000]);
    const later = Array.from({ length: 200 }, (_, each) => renewed(11_600 + each * 300, 11_601 + each * 300));
    expect([later[0], later[20]! < 1_700, later.at(-1)]).toEqual([1_980, true, 700]);
  });

  test('acknowledges nothing after it has released its lease', () => {
    const core = holder();
    hears(core, a, granted(1), 10_000);
    hears(core, b, granted(1), 10_000);
    expect(core.handle({ kind: 'released' }, at(10_001))).toEqual([{ kind: 'lease-lost' }]);
    expect(core.holdsLease(at(10_002))).toBe(false);
    expect(core.nextWake()).toBeUndefined();
  });

  test('that declines its lease has none at once, still hears the voters, and can ask for one again', () => {
    const core = holder();
    for (const voter of [a, b]) hears(core, voter, granted(1), 10_000);
    const [lost, first] = core.handle({ kind: 'declined' }, at(10_100));
    expect([lost, first]).toMatchObject([{ kind: 'lease-lost' }, { kind: 'send', request: { attempt: 2, forMs: 0 } }]);
    // An answer to the request before counts no more.
    hears(core, c, granted(1), 10_101);
    for (const voter of [a, b]) expect(hears(core, voter, granted(2), 10_110)).toEqual([]);
    expect([core.holdsLease(at(10_110)), core.hearsMajority(at(10_110)), core.hearsMajority(at(12_110))]).toEqual([
      false,
      true,
      false,
    ]);
    core.handle({ kind: 'accepted' }, at(10_200));
    hears(core, a, granted(3), 10_210);
    expect(hears(core, b, granted(3), 10_210)).toEqual([{ kind: 'lease-held' }]);
  });

  test('asks for the map when a voter knows a newer one', () => {
    expect(hears(holder(), a, { kind: 'withheld', attempt: 1, mapEpoch: 3 }, 10_010)).toEqual([]);
    expect(hears(holder(), a, { kind: 'withheld', attempt: 1, mapEpoch: 5 }, 10_010)).toEqual([
      { kind: 'map-outdated', mapEpoch: 5 },
    ]);
  });
});

describe('a granter', () => {
  const renew = (granter: LeaseGranter, from: string, mapEpoch: number, ms: number) => {
    const [effect] = granter.handle(
      { kind: 'request-received', from: parseNodeId(from), request: { kind: 'renew', attempt: 1, mapEpoch } },
      at(ms),
    );
    return effect?.reply;
  };

  test('reports to a holder with a newer map which leases of older maps may still be valid', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    renew(granter, 'x', 1, 100);
    // The granter accepts a map version only after its own node knows it. An invented version would withhold the
    // leases of all nodes.
    expect(renew(granter, 'y', 2 ** 40, 500)).toEqual({ kind: 'withheld', attempt: 1, mapEpoch: 1 });
    expect(renew(granter, 'x', 1, 500)).toMatchObject({ kind: 'granted' });
    granter.handle({ kind: 'map-accepted', mapEpoch: 2 }, at(600));
    expect(renew(granter, 'y', 2, 600)).toEqual({
      kind: 'granted',
      attempt: 1,
      mapEpoch: 2,
      others: [{ node: 'x', runsOutInMs: 1_900 }],
      unknownForMs: 0,
    });
    expect(renew(granter, 'x', 1, 700)).toEqual({ kind: 'withheld', attempt: 1, mapEpoch: 2 });
  });

  test('does not shorten a lease when a shorter one is requested later', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    const ask = (forMs: number, ms: number) =>
      void granter.handle(
        { kind: 'request-received', from: x, request: { kind: 'renew', attempt: 1, mapEpoch: 1, forMs } },
        at(ms),
      );
    ask(2_000, 0);
    ask(500, 100);
    expect(granter.runsOutInMs(x, at(100))).toBe(1_900);
    ask(1_900, 200);
    ask(9_000, 300);
    expect(granter.runsOutInMs(x, at(300))).toBe(2_000);
  });

  test('knows who declines a lease, and does not end an earlier one for that', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    const ask = (forMs: number, ms: number, mapEpoch = 1) =>
      void granter.handle(
        { kind: 'request-received', from: x, request: { kind: 'renew', attempt: 1, mapEpoch, forMs } },
        at(ms),
      );
    ask(2_000, 0);
    ask(0, 100);
    expect([granter.declines(x), granter.runsOutInMs(x, at(100))]).toEqual([true, 1_900]);
    ask(0, 5_000);
    expect(granter.withoutLeaseForMs(x, at(5_000))).toBe(3_000);
    ask(2_000, 5_100);
    expect(granter.declines(x)).toBe(false);
    // It says so whatever map it knows.
    ask(0, 5_200, 7);
    expect(granter.declines(x)).toBe(true);
  });

  test('counts no grant as a lease while the holder says that it has none', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    const withoutLeaseAfter = (ms, unheldMs) => {
      const request = { kind: 'renew', attempt: ms, mapEpoch: 1, unheldMs };
      granter.handle({ kind: 'request-received', from: x, request }, at(ms));
      return granter.withoutLeaseForMs(x, at(ms));
    };
    // The first grant after a long cut may well arrive.
    expect(withoutLeaseAfter(60_000, 60_000)).toBe(0);
    expect(withoutLeaseAfter(63_000, 63_000)).toBe(3_000);
    expect(granter.runsOutInMs(x, at(63_000))).toBe(2_000);
    expect(granter.withoutLeaseForMs(x, at(70_000))).toBe(10_000);
    expect(withoutLeaseAfter(71_000, undefined)).toBe(0);
  });

  test('reports unknown leases after a restart until all earlier ones have expired', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: false }, options);
    expect(renew(granter, 'y', 1, 500)).toMatchObject({ kind: 'granted', unknownForMs: 1_500 });
    expect([granter.runsOutInMs(x, at(1_999)), granter.runsOutInMs(x, at(2_000))]).toEqual([1, 0]);
  });

  test('grants nothing under an older map than its acceptor has accepted', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    granter.handle({ kind: 'map-accepted', mapEpoch: 9 }, at(1));
    expect(renew(granter, 'x', 8, 2)).toEqual({ kind: 'withheld', attempt: 1, mapEpoch: 9 });
  });

  test('grants leases under the earlier map again once its acceptor has given up a change, but not below a chosen one', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    granter.handle({ kind: 'map-chosen', mapEpoch: 4 }, at(1));
    granter.handle({ kind: 'map-accepted', mapEpoch: 5 }, at(2));
    expect(renew(granter, 'x', 4, 3)).toMatchObject({ kind: 'withheld', mapEpoch: 5 });
    granter.handle({ kind: 'map-accepted', mapEpoch: 4 }, at(4));
    expect(renew(granter, 'x', 4, 5)).toMatchObject({ kind: 'granted' });
    granter.handle({ kind: 'map-accepted', mapEpoch: 3 }, at(6));
    expect(renew(granter, 'x', 3, 7)).toMatchObject({ kind: 'withheld', mapEpoch: 4 });
  });

  test('grants at most a thousand leases at a time, and more after some have expired', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, options);
    for (let each = 0; each < 1_000; each++) renew(granter, `n${each}`, 1, 0);
    expect(renew(granter, 'late', 1, 1_999)).toMatchObject({ kind: 'withheld' });
    expect(renew(granter, 'n7', 1, 1_999)).toMatchObject({ kind: 'granted' });
    expect(renew(granter, 'late', 1, 2_000)).toMatchObject({ kind: 'granted' });
  });

  test('extends each lease by the possible deviation of the clocks', () => {
    const granter = new LeaseGranter({ now: at(0), mapEpoch: 1, fresh: true }, { driftPpm: 100_000 });
    renew(granter, 'x', 1, 0);
    expect(granter.runsOutInMs(x, at(0))).toBeCloseTo((2_000 * 1.1) / 0.9, 0);
  });
});

test.each([
  ['leastMs', { durationMs: 500 }],
  ['durationMs', { durationMs: 600, leastMs: 700 }],
  ['driftPpm', { driftPpm: -1 }],
  ['renewMs', { renewMs: 0 }],
])('option %s out of range is refused', (name, wrong) => {
  expect(() => new LeaseHolder(x, wrong)).toThrow(new RegExp(name));
});

describe('simulated', () => {
  test.each(
    someOf([
      [2, 0],
      [25, 80],
    ]),
  )(
    'no two nodes acknowledge for one partition at the same time, in %i simulations with inaccurate clocks',
    (length, effective) => {
      const runs = seeds(...Array.from({ length }, (_, at) => at + 1)).map((seed) => runLease(seed));
      expect(runs.map(({ violation }) => violation)).toEqual(runs.map(() => undefined));
      expect(runs.reduce((sum, run) => sum + run.effective, 0)).toBeGreaterThan(effective);
      expect(runs.some((run) => run.lateRenewals > 0)).toBe(true);
    },
  );

  /** For each bug, a seed that reveals it. `lease-sweep --bug` finds others. */
  const seedOf: Record<LeaseBug, number> = {
    'wall-clock': 9,
    'count-from-the-answer': 714,
    'no-margin-for-drift': 112,
    'forget-grants': 196,
    'act-without-waiting': 4,
    'forget-who-was-deposed': 276,
    'renew-across-a-deposal': 47,
  };
  test.each(leaseBugs)('the checker detects the planted bug %s @slow', (bug) => {
    expect(runLease(seedOf[bug], bug).violation).toBeDefined();
    expect(runLease(seedOf[bug]).violation).toBeUndefined();
  });
});
