import { deepStrictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  anyBytes,
  anyJson,
  anyNumber,
  anyText,
  anyViewKind,
  attempt,
  lend,
  refused,
} from '../../../../tools/testing/test-inputs.js';
import { cases } from '../../../../tools/testing/test-tier.js';
import { expectNodeEventsListen } from '../../../../tools/testing/node-events.js';
import { expectUnknownOptionsRefused } from '../../../../tools/testing/unknown-options.js';
import * as limits from '../../src/adapters/express-rate-limit.js';
import * as sessions from '../../src/adapters/express-session.js';
import * as caches from '../../src/adapters/keyv.js';
import * as schedules from '../../src/adapters/schedule.js';
import * as sockets from '../../src/adapters/socket-io.js';
import * as main from '../../src/index.js';
import { openCluster, startClusterNode, type ClusterNodeHandle, type Store } from '../../src/index.js';
import * as testing from '../../src/testing/index.js';
import { checkStateMachine, simulateCluster } from '../../src/testing/index.js';
import { Directory, Processes } from './open/processes.js';
import { formed, hashOf, Payloads } from './payload-cluster.js';

const storeMark = 'c1e67a9d53c408b1';
const runs = { numRuns: cases(150), endOnFailure: true };

test('any bytes under any key reach every replica unchanged, also after a restart and on an empty disk', async () => {
  const { cluster, on, expectEverywhere } = await formed();
  const appended = new Set<string>();
  await fc.assert(
    fc.property(fc.nat(2), anyText, anyBytes(65_536), anyViewKind, async (at, key, bytes, kind) => {
      await on(at, (node) => lend(bytes, kind, (view) => node.append(key, view)));
      appended.add(hashOf(bytes));
      expect(Buffer.from(await on(at + 1, (node) => node.read(key))).toString('utf16le')).toBe(key);
    }),
    {
      ...runs,
      examples: ['c1', storeMark, `${storeMark}00`, `${storeMark}01`].map((hex) => [
        0,
        'key',
        Buffer.from(hex, 'hex'),
        'Buffer',
      ]),
    },
  );
  for (const machine of cluster.nodes) machine.restart();
  await expectEverywhere(appended);
  cluster.nodes[0]!.restart('empty');
  await expectEverywhere(appended);
});

test('bytes that look like entries of the protocol come back unchanged from a primary that was cut off', async () => {
  const { cluster, expectEverywhere } = await formed();
  const payloads = ['c1', '01', 'c10100', `c10101${'00'.repeat(20)}`].map((hex) => Buffer.from(hex, 'hex'));
  const primary = cluster.primaryOf('key')!;
  const others = cluster.nodes.filter((node) => node !== primary);
  cluster.partition([primary], others);
  await cluster.settle(Promise.all(payloads.map((payload) => primary.append('key', payload, { ack: 'local' }))));
  expect(await cluster.run(60_000, () => others.includes(cluster.primaryOf('key')!))).toBe(true);
  await cluster.run(30_000);
  cluster.heal();
  await cluster.run(60_000, () => others[0]!.state.hashes.size === payloads.length);
  await expectEverywhere(payloads.map(hashOf));
});

test('any query is refused, or reaches every replica and comes back unchanged', async () => {
  const { on, expectEverywhere } = await formed();
  const search = (node, replica: number, query: unknown) =>
    node.shards()[0]!.replicas[replica]!(query, { limit: 1, deadlineMs: 5_000 });
  await fc.assert(
    fc.property(fc.nat(2), fc.nat(2), fc.oneof(anyText, anyNumber, anyJson), async (at, replica, query) => {
      const hits = await attempt(() => on(at, (node) => search(node, replica, query)));
      if (hits !== refused) expect(hits).toEqual([query]);
    }),
    runs,
  );
  await expectEverywhere([]);
});

test('a value of any name is refused, or read by another node as it was written', async () => {
  const { on, expectEverywhere } = await formed();
  await fc.assert(
    fc.property(fc.nat(2), anyText, anyJson, async (at, name, value) => {
      if ((await attempt(() => on(at, (node) => node.value(name).change(() => value)))) === refused) return;
      deepStrictEqual(await on(at + 1, (node) => node.value(name).read()), value);
      await on(at, (node) => node.value(name).change(() => undefined));
    }),
    {
      ...runs,
      examples: [
        [0, 'constructor', 1],
        [0, 'rate', NaN],
        [0, `\ufeff${'ü'.repeat(60)}`, 1],
      ],
    },
  );
  await expectEverywhere([]);
});

test('no name and no number stops a node, or keeps a lock from the next caller', async () => {
  const { on, expectEverywhere } = await formed();
  const calls: ((node: ClusterNodeHandle, text: string, number: number) => unknown)[] = [
    (node, text) => node.lock(text, () => undefined),
    (node, text) => node.lead(text, () => undefined),
    (node, text) => node.leaderOf(text),
    (node, text) => node.replica(text),
    (node, text, ttlMs) => node.store().set(text, 0, { ttlMs }),
    (node, text, by) =>
      node
        .store(text)
        .increment(`${by}`, by)
        .then(() => node.store(text).delete(`${by}`)),
    (node, text, ifVersion) => node.store().delete(text, { ifVersion }),
    (node, text, timeoutMs) => node.store().update(text, () => text, { timeoutMs }),
    (node, text, timeoutMs) => node.store().scan(text, { timeoutMs }).next(),
    (node, text) => node.removeNode(text),
    (node, _, leaseMs) => node.lock('job', () => undefined, { leaseMs }),
    (node, _, timeoutMs) => node.tryLock('job', () => undefined, { timeoutMs }),
    (node, text, timeoutMs) => node.read(text, { timeoutMs }),
    (node, text, timeoutMs) => node.append(text, Uint8Array.of(1), { timeoutMs }),
    (node, _, timeoutMs) => node.value('rate').read({ timeoutMs }),
    (node, _, number) => node.waitFor({ partition: number, epoch: 1, seq: 1 }, 10),
    (node, _, number) => node.waitFor({ partition: 0, epoch: number, seq: number }, 10),
    (node, _, timeoutMs) =>
      Promise.race([node.waitFor({ partition: 0, epoch: 99, seq: 99 }, timeoutMs), node.read('')]),
  ];
  await on(0, (node) => node.append('', Uint8Array.of(1)));
  await fc.assert(
    fc.property(fc.nat(2), anyText, anyNumber, async (at, text, number) => {
      for (const call of calls)
        await attempt(
          () => on(at, (node) => call(node, text, number)),
          ...(number < 1_000 ? ['deadline_exceeded', 'unavailable'] : []),
          'node_not_found',
        );
      await on(at + 1, (node) => node.lock('job', () => undefined));
    }),
    {
      ...runs,
      numRuns: cases(60),
      examples: [
        [0, '__proto__', NaN],
        [0, '\ufeffa', Infinity],
      ],
    },
  );
  await expectEverywhere([hashOf(Uint8Array.of(1))]);
});

test('any message under any topic reaches its subscriber unchanged, or is refused', async () => {
  const world = new Processes(1, 0);
  const process = world.add({ directory: new Directory('a') });
  await world.ready();
  const { cluster } = process;
  await fc.assert(
    fc.property(anyText, anyText, anyBytes(65_536), anyViewKind, async (topic, text, bytes, kind) => {
      const heard: unknown[] = [];
      const end = await world.settle(attempt(() => cluster.subscribe(topic, (message) => heard.push(message))));
      if (end === refused) return;
      expect(await world.settle(cluster.publish(topic, text))).toBe(1);
      const count = await world.settle(attempt(() => lend(bytes, kind, (view) => cluster.publish(topic, view))));
      await world.settle(end());
      deepStrictEqual(heard, count === refused ? [text] : [text, Buffer.from(bytes)]);
    }),
    runs,
  );
});

/** Each call must return a promise, which rejects. One that throws fails the law. */
function rejecting(
  settle: (call: () => Promise<unknown>) => Promise<unknown>,
  calls: Record<string, (unknown: never) => Promise<unknown>>,
): Record<string, (unknown: object) => Promise<unknown>> {
  const checked = (call: (unknown: never) => Promise<unknown>) => (unknown: object) =>
    settle(() => {
      try {
        return call(unknown as never);
      } catch (cause) {
        throw new Error('The call has thrown, and not rejected.', { cause });
      }
    });
  return Object.fromEntries(Object.entries(calls).map(([name, call]) => [name, checked(call)]));
}

const nothing = (): undefined => undefined;

const turnCallsOf = (taker: Pick<ClusterNodeHandle, 'lead' | 'lock' | 'tryLock'>) => ({
  lead: (unknown) => taker.lead('job', nothing, unknown),
  lock: (unknown) => taker.lock('job', nothing, unknown),
  tryLock: (unknown) => taker.tryLock('job', nothing, unknown),
});

const storeCallsOf = (store: Store) => ({
  get: (unknown) => store.get('key', unknown),
  getEntry: (unknown) => store.getEntry('key', unknown),
  set: (unknown) => store.set('key', 1, unknown),
  delete: (unknown) => store.delete('key', unknown),
  increment: (unknown) => store.increment('key', 1, unknown),
  update: (unknown) => store.update('key', nothing, unknown),
  scan: (unknown) => store.scan('', unknown).next(),
});
/** Only the adapters call these. */
const otherStoreCalls = ['failFast', 'setEvictable', 'incrementEntry', 'tally'];

test('the entry points refuse unknown options', async () => {
  const node = { name: 'a', directory: '/nowhere' };
  const tls = { caFile: 'ca', certFile: 'cert', keyFile: 'key' };
  await expectUnknownOptionsRefused(
    main,
    {
      openCluster: (unknown) => openCluster(unknown),
      startClusterNode: [
        (unknown) => startClusterNode({ ...node, ...unknown }),
        (unknown) => startClusterNode({ ...node, policies: unknown }),
        (unknown) => startClusterNode({ ...node, tls: { ...tls, ...unknown } }),
      ],
    },
    ['ClusterKeyring', 'Keyring'],
  );
  await expectUnknownOptionsRefused(
    testing,
    {
      simulateCluster: [
        (unknown) => simulateCluster({ seed: 1, ...unknown }),
        (unknown) => simulateCluster({ seed: 1, link: unknown }),
        (unknown) => simulateCluster({ seed: 1, node: unknown }),
        (unknown) => simulateCluster({ seed: 1, node: { policies: unknown } }),
      ],
      checkStateMachine: (unknown) =>
        checkStateMachine({ stateMachine: () => new Payloads(), entries: [], read: nothing, ...unknown }),
    },
    ['checkHistory', 'HistoryRecorder'],
  );
});

test('the adapters refuse unknown options', async () => {
  await using cluster = openCluster({ directory: '/nowhere' });
  await expectUnknownOptionsRefused(sessions, { sessionStore: (unknown) => sessions.sessionStore(cluster, unknown) });
  await expectUnknownOptionsRefused(caches, { keyvStore: (unknown) => caches.keyvStore(cluster, unknown) });
  await expectUnknownOptionsRefused(limits, {
    rateLimitStore: (unknown) => limits.rateLimitStore(cluster, 'api', unknown),
  });
  await expectUnknownOptionsRefused(schedules, {
    schedule: (unknown) => schedules.schedule(cluster, 'report', '* * * * *', nothing, unknown),
  });
  await expectUnknownOptionsRefused(sockets, {
    socketIoAdapter: (unknown) => sockets.socketIoAdapter(cluster, unknown),
  });
});

test('the handles of openCluster refuse unknown options', async () => {
  const world = new Processes(1, 0);
  const process = world.add({ directory: new Directory('a') });
  await world.ready();
  const { cluster } = process;
  const settle = async (call: () => Promise<unknown>) => world.settle(call());
  await expectUnknownOptionsRefused(
    cluster,
    {
      store: (unknown) => cluster.store('cache', unknown),
      ...rejecting(settle, {
        ...turnCallsOf(cluster),
        publish: (unknown) => cluster.publish('topic', '', unknown),
        subscribe: (unknown) => cluster.subscribe('topic', nothing, unknown),
        ready: (unknown) => cluster.ready(unknown),
        health: (unknown) => cluster.health(unknown),
        close: (unknown) => cluster.close(unknown),
      }),
    },
    // Only the adapters and the command use the last four.
    ['metrics', 'timeOfDay', 'busOf', 'ask', 'withEveryNode'],
  );
  await expectUnknownOptionsRefused(
    cluster.store(),
    {
      ...rejecting(settle, storeCallsOf(cluster.store())),
      watch: (unknown) => cluster.store().watch('key', nothing, unknown),
    },
    otherStoreCalls,
  );
  const end = await world.settle(cluster.subscribe('topic', nothing));
  await expectUnknownOptionsRefused({ end }, rejecting(settle, { end }));
  const report = schedules.schedule(cluster, 'report', '0 0 * * *', nothing);
  await expectUnknownOptionsRefused(report, rejecting(settle, { stop: report.stop }));
  await world.settle(report.stop());
});

test('the handles of startClusterNode refuse unknown options', async () => {
  const { cluster, on, expectEverywhere } = await formed();
  const node = cluster.nodes[0]!.node!;
  const settle = (call: () => Promise<unknown>) => on(0, call);
  await expectUnknownOptionsRefused(
    node,
    {
      store: (unknown) => node.store('cache', unknown),
      value: (unknown) => node.value('rate', unknown),
      on: (unknown) => node.on('failed', nothing, unknown),
      ...rejecting(settle, {
        ...turnCallsOf(node),
        append: (unknown) => node.append('key', Uint8Array.of(1), unknown),
        read: (unknown) => node.read('key', unknown),
        waitFor: (unknown) => node.waitFor({ partition: 0, epoch: 1, seq: 0 }, unknown),
        leaderOf: (unknown) => node.leaderOf('job', unknown),
        ready: (unknown) => node.ready(unknown),
        recover: (unknown) => node.recover(unknown),
        removeNode: (unknown) => node.removeNode('n2', unknown),
        finalizeUpgrade: (unknown) => node.finalizeUpgrade(unknown),
        leave: (unknown) => node.leave(unknown),
        close: (unknown) => node.close(unknown),
      }),
    },
    // The last three are protected.
    ['shards', 'replica', 'members', 'metrics', 'runClose', 'watched', 'checkOpen'],
  );
  await expectUnknownOptionsRefused(
    node.store(),
    {
      ...rejecting(settle, storeCallsOf(node.store())),
      watch: (unknown) => node.store().watch('key', nothing, unknown),
    },
    otherStoreCalls,
  );
  const value = node.value('rate');
  await expectUnknownOptionsRefused(value, {
    ...rejecting(settle, {
      read: (unknown) => value.read(unknown),
      change: (unknown) => value.change(nothing, unknown),
    }),
    watch: (unknown) => value.watch(nothing, unknown),
  });
  const { swim } = node;
  await expectNodeEventsListen(node, 'member-changed');
  await expectNodeEventsListen(swim, 'joined');
  await expectUnknownOptionsRefused(
    swim,
    {
      ...rejecting(settle, {
        joined: (unknown) => swim.joined(unknown),
        request: (unknown) => swim.request('n2', '', unknown),
        query: (unknown) => swim.query('', unknown),
      }),
      changes: (unknown) => settle(async () => swim.changes(unknown)[Symbol.asyncIterator]().next()),
      handle: (unknown) => swim.handle(nothing, unknown),
      on: (unknown) => swim.on('joined', nothing, unknown),
    },
    ['rttMs'],
  );
  await expectEverywhere([]);
});

test('the handles of simulateCluster refuse unknown options', async () => {
  const { cluster, expectEverywhere } = await formed();
  const node = cluster.nodes[0]!;
  await expectUnknownOptionsRefused(
    cluster,
    {
      run: (unknown) => cluster.run(1, unknown),
      settle: (unknown) => cluster.settle(Promise.resolve(), unknown),
      sleep: (unknown) => cluster.sleep(1, unknown),
      disturb: (unknown) => cluster.disturb(unknown),
      orchestrate: [
        (unknown) => cluster.orchestrate(unknown),
        (unknown) => cluster.orchestrate({ changes: [{ kind: 'rollout', ...unknown }] }),
      ],
    },
    ['addNode', 'primaryOf', 'partition', 'block', 'heal', 'transcript', 'hash'],
  );
  const internal = ['within', 'boot', 'switchOn', 'copyDisk', 'damageFile', 'hangDisk', 'hostOf', 'follow', 'giveUp'];
  await expectUnknownOptionsRefused(
    node,
    {
      ...rejecting((call) => cluster.settle(call()), {
        ...turnCallsOf(node),
        append: (unknown) => node.append('key', Uint8Array.of(1), unknown),
        read: (unknown) => node.read('key', unknown),
      }),
      kill: (unknown) => node.kill(unknown),
      restart: (unknown) => node.restart(unknown),
      stop: (unknown) => node.stop(unknown),
    },
    ['pause', 'skew', ...internal],
  );
  await expectEverywhere([]);
});
