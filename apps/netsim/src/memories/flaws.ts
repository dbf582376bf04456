import {
  allOf,
  answerBeforeSync,
  patchFiles,
  deliverLastMessageLate,
  keepFirstVoteOnly,
  patched,
} from '@engram/cluster/internal/simulation';
import { ClusterDriver } from '@engram/cluster/internal/node';
import { GuardedTable } from '@engram/memory/internal/testing';
import { KeyLocks, RequestContext, Router, WritePath } from '@engram/engine/internal/node';
import { LeaseGranter } from '@engram/placement';
import type { ClusterFlaw } from '../clusters/flaws.js';

export interface MemoryFlaw extends ClusterFlaw {
  /** Where the search for a run that shows the bug begins. Any change of timing may outdate it. */
  readonly seed: number;
  /** The violation that such a run reports. */
  readonly shows: RegExp;
}

const flaws: readonly (Omit<MemoryFlaw, 'scenario'> & { readonly scenario?: string })[] = [
  {
    name: 'early-answers',
    summary: 'The log answers before its sync.',
    caughtBy: 'nothing-lost',
    seed: 6,
    shows: /its write was acknowledged/,
    habits: ['reads'],
    // Unless a majority loses power at once, another replica has the write.
    faults: ['blackout'],
    plant: answerBeforeSync,
  },
  {
    name: 'late-messages',
    summary: 'A message is delivered after its stream was closed.',
    caughtBy: 'driver-contract',
    seed: 1,
    shows: /"stream-received" of stream \d+, which was closed/,
    plant: deliverLastMessageLate,
  },
  {
    name: 'forgotten-votes',
    summary: 'A vote is not kept over a restart.',
    caughtBy: 'driver-contract',
    seed: 1,
    shows: /a vote was forgotten/,
    plant: keepFirstVoteOnly,
  },
  {
    name: 'sure-copies',
    summary: 'A copy that may lack the latest writes says that something does not exist.',
    caughtBy: 'nothing-lost',
    seed: 4,
    shows: /does not exist on .*; its write was acknowledged/,
    habits: ['reads'],
    plant: hideStaleness,
  },
  {
    name: 'stand-ins',
    summary: 'Another replica answers a get or a list while its primary cannot.',
    caughtBy: 'reads-are-current',
    seed: 1,
    shows: /from a stale replica/,
    habits: ['reads'],
    plant: () => patched(RequestContext.prototype, 'mustBeCurrent', () => () => false),
  },
  {
    name: 'ready-without-a-lease',
    summary: 'A node says ready as soon as it has a map.',
    caughtBy: 'ready-is-ready',
    seed: 1,
    shows: /said that it is ready, and refused a write/,
    plant: readyWithoutALease,
  },
  {
    name: 'full-disk-silences',
    summary: 'A voter whose disk was full for a moment stays silent.',
    caughtBy: 'recovers',
    seed: 4,
    shows: /is not whole again|does not vote any more/,
    habits: ['full-disks'],
    plant: misreportFullDisk,
  },
  {
    name: 'lost-pages',
    summary: 'A provisional write counts as replicated before its primary has it.',
    caughtBy: 'needs-no-repair',
    seed: 1,
    shows: /as provisional|found and repaired/,
    habits: ['diary'],
    plant: forgetProvisionalWrites,
  },
  {
    name: 'early-reads',
    summary: 'Reads show a write as soon as it is on the local disk.',
    scenario: 'memories-linearizable',
    caughtBy: 'one-content',
    seed: 2,
    shows: /succeeded .*; but a (read|write) of/,
    plant: confirmEverything,
  },
  {
    name: 'unlocked-keys',
    summary: 'A put does not wait for another one of its key.',
    caughtBy: 'key-holds',
    seed: 1,
    shows: /took two puts that expected/,
    habits: ['keys'],
    plant: () => patched(KeyLocks.prototype, 'firstHeld', () => () => undefined),
  },
  {
    name: 'hasty-puts',
    summary: 'A put is acknowledged with the one before it, if they are in flight together.',
    caughtBy: 'key-holds',
    seed: 1,
    shows: /still has the put/,
    habits: ['keys'],
    plant: acknowledgeWithFirstPut,
  },
  {
    name: 'dropped-hits',
    summary: 'A recall lacks a key that is put while a thread searches.',
    caughtBy: 'key-holds',
    seed: 1,
    shows: /has no memory after the put/,
    habits: ['keys'],
    plant: () => patched(GuardedTable.prototype, 'leaving', () => () => undefined),
  },
];

/** The bugs that can be planted in whole nodes. */
export const memoryFlaws: readonly MemoryFlaw[] = flaws.map((flaw) => ({ scenario: 'memories-storm', ...flaw }));

function confirmEverything(): () => void {
  const reached = { replica: Infinity, quorum: Infinity, all: Infinity };
  return patched(
    ClusterDriver.prototype,
    'progress',
    (right) =>
      function (this: ClusterDriver, partition) {
        const progress = right.call(this, partition);
        return progress && { ...progress, reached };
      },
  );
}

function acknowledgeWithFirstPut(): () => void {
  const firstCommits = new WeakMap<object, ReturnType<WritePath['commit']>>();
  return patched(
    WritePath.prototype,
    'commit',
    (right) =>
      function (this: WritePath, writes, ...rest) {
        const own = right.call(this, writes, ...rest);
        const turn = writes[0]?.shared?.turn;
        if (turn === undefined) return own;
        if (!firstCommits.has(turn)) firstCommits.set(turn, own);
        own.catch(() => undefined);
        return firstCommits.get(turn)!;
      },
  );
}

function hideStaleness(): () => void {
  return allOf(
    patched(ClusterDriver.prototype, 'missingEntries', () => () => 0),
    patched(
      Router.prototype,
      'chooseRoute',
      (right) =>
        function (this: Router, ...asked) {
          const route = right.apply(this, asked);
          if (route.kind === 'unavailable') return route;
          const { staleReason: _, ...sure } = route;
          return sure;
        },
    ),
  );
}

function forgetProvisionalWrites(): () => void {
  const right = Object.getOwnPropertyDescriptor(ClusterDriver.prototype, 'primaries')!;
  Object.defineProperty(ClusterDriver.prototype, 'primaries', {
    ...right,
    get: () => ({ partitionPolicy: 'majority', canReach: () => true, append: async () => undefined }),
  });
  return () => void Object.defineProperty(ClusterDriver.prototype, 'primaries', right);
}

/**
 * Voters that are slow to grant leases reveal this bug. Otherwise a node that receives the map from a majority
 * usually gets its lease at the same time.
 */
function readyWithoutALease(): () => void {
  const slowMs = 5_000;
  return allOf(
    patched(ClusterDriver.prototype, 'hasQuorum', () => () => true),
    patched(ClusterDriver.prototype, 'hasMissedTime', () => () => false),
    patched(
      LeaseGranter.prototype,
      'handle',
      (right) =>
        function (this: LeaseGranter, event, now) {
          return now < slowMs * 1_000 ? [] : right.call(this, event, now);
        },
    ),
  );
}

/** Reports an unspecific error instead of a full disk. */
function misreportFullDisk(): () => void {
  return patchFiles('data/cluster/', (file) => ({
    write: (bytes, offset) =>
      file.write(bytes, offset).catch((error: Error) => {
        throw Object.assign(error, { code: 'EIO' });
      }),
  }));
}
