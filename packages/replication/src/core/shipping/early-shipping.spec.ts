import { expect, test } from 'vitest';
import { CoreCluster, entryOf } from '../../../test/core-cluster.js';

const names = ['a', 'b', 'c'];

/** `a` is the primary, and may ship early. */
function three(options = {}) {
  const cluster = new CoreCluster(names, { options });
  const core = (name) => cluster.members.get(name).core;
  cluster.lead(entryOf(1, 'a', names));
  core('a').earlyShipping.policy = { allows: () => true, announcesSyncs: true };
  const hold = (...kinds) => (cluster.pause = (name, { kind }) => name === 'a' && kinds.includes(kind));
  const positions = () => names.map((name) => cluster.position(name));
  return { cluster, core, hold, positions };
}

/** The primary has stored its fence, and is writing the entry 1/3. */
function duringSync(options = {}) {
  const parts = three(options);
  const { cluster, hold } = parts;
  cluster.append('a', 1, 'first', 'all');
  const { record } = cluster.takeEffects('a', 'persist-replica').at(-1);
  cluster.clearEffects();
  hold('append-log');
  cluster.append('a', 2, 'early', 'quorum');
  cluster.pause = () => false;
  return { ...parts, record };
}

function refuseAppend(cluster) {
  const { id } = cluster.takeEffects('a', 'append-log').at(-1);
  cluster.dispatch('a', { kind: 'log-append-failed', id, indeterminate: false, message: 'full' });
}

function expectRecovery(cluster) {
  expect(cluster.takeEffects('a', 'cannot-be-primary')).toMatchObject([{ reason: 'promised-higher', promised: 2 }]);
  cluster.append('a', 3, 'in the old epoch', 'local');
  expect(cluster.takeEffects('a', 'refused')).toMatchObject([{ request: 3, refusal: { reason: 'fenced' } }]);
  cluster.lead(entryOf(3, 'a', names));
  cluster.append('a', 4, 'later', 'local');
  cluster.advance(2_000);
  for (const { applied } of cluster.members.values()) expect(applied.toSorted()).toEqual(['early', 'later']);
}

test('an entry that both followers have is neither acknowledged nor shown until the primary has synced it', () => {
  const { cluster, core, positions } = duringSync();
  const shown = () => names.map((name) => core(name).progress(7).reached.quorum);
  cluster.advance(600);
  expect(positions()).toEqual(['1/2', '1/3', '1/3']);
  expect(cluster.takeEffects('a', 'acknowledged')).toEqual([]);
  expect(shown()).toEqual([2, 2, 2]);

  cluster.release();

  expect(cluster.takeEffects('a', 'acknowledged')).toMatchObject([{ request: 2, durability: { copies: 3 } }]);
  expect(shown()).toEqual([3, 3, 3]);
  expect(core('a').status(cluster.now)).toMatchObject({
    held: { recentEntries: 0 },
    peers: [{ inFlightEntries: 0 }, { inFlightEntries: 0 }],
  });
});

test.each([1, 2])('nothing goes early in epoch %i until its fence is durable', (epoch) => {
  const { cluster, hold, positions } = three();
  if (epoch > 1) cluster.append('a', 1, 'in the epoch before', 'all');
  cluster.lead(entryOf(epoch, 'a', names));
  hold('persist-replica');
  cluster.append('a', 2, 'asks for the fence', 'all');
  const before = positions();
  hold('append-log');

  cluster.append('a', 3, 'waits for the disk', 'all');

  expect(positions()).toEqual(before);
});

test('a primary that loses an early entry in a crash gets it back in a later epoch', () => {
  const { cluster, record } = duringSync();

  cluster.restart('a', [record]);
  cluster.lead(entryOf(1, 'a', names));

  expectRecovery(cluster);
});

test('an early entry that the disk refuses is indeterminate, and ends the epoch', () => {
  const { cluster, core } = duringSync();

  refuseAppend(cluster);

  expect(cluster.takeEffects('a', 'indeterminate')).toMatchObject([{ request: 2, reason: 'log-failed' }]);
  expect(core('a').records()).toMatchObject([{ promised: 2 }]);
  expectRecovery(cluster);
});

test('it is indeterminate too if the next epoch has begun during the append', () => {
  const { cluster } = duringSync();
  cluster.lead(entryOf(2, 'a', names));

  refuseAppend(cluster);

  expect(cluster.takeEffects('a', 'indeterminate')).toMatchObject([{ request: 2 }]);
});

test('a fence is lifted only while no early entry waits for the disk', () => {
  const { cluster, core } = duringSync();
  const lifted = () => (core('a').earlyShipping.liftFences(), core('a').records()[0].promised);

  expect(lifted()).toBe(2);
  cluster.release();
  expect(lifted()).toBe(1);
});

test('followers that reconnect during the sync acknowledge the entry afterwards', () => {
  const { cluster } = duringSync();
  for (const name of ['b', 'c']) cluster.cut('a', name);
  cluster.advance(300);

  cluster.release();
  cluster.advance(600);

  expect(cluster.takeEffects('a', 'acknowledged')).toMatchObject([{ request: 2 }]);
});

test('an entry that does not fit among the recent ones is shipped from the log after the sync', () => {
  const { cluster, positions } = duringSync({ ringBytes: 1 });
  expect(positions()).toEqual(['1/2', '1/2', '1/2']);

  cluster.release();

  expect(positions()).toEqual(['1/3', '1/3', '1/3']);
});
