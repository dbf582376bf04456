/** Two and three real members in this process, on loopback sockets. */
import { createSocket } from 'node:dgram';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startupGraceMs } from '@engram/cluster/internal/core';
import { machineHost, PeerTls } from '@engram/cluster/internal/node';
import { EngramError, parseClusterId, parseNodeId } from '@engram/kernel';
import { parseAddress } from '@engram/swim/core';
import { encodePacket, packetHeader } from '@engram/swim/internal/core';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { FakePlacement, mapOf } from '@engram/api/test/fake-placement';
import { createCertificates } from '@engram/cli/certs';
import { resolveConfig } from '@engram/cli/config';
import { clusterStatusIn, healthIn } from '@engram/api/test/fake-account';
import { openClusterKeys } from '../src/keys-file.js';
import { membershipSettings } from '../src/node-options.js';
import {
  countsOfCluster,
  NodeMembership,
  peersOf,
  ReportedMembership,
  type MembershipLifecycle,
  type MembershipParts,
} from '@engram/cluster/internal/membership';

// The tests use real sockets on a machine that may be busy. The expected events come soon, but the timeouts are
// generous.
vi.setConfig({ expect: { poll: { timeout: 60_000 } } });

const services = { http: '127.0.0.1:1', grpc: '127.0.0.1:2', version: '1.2.3' };
const key = `${'A'.repeat(43)}=`;

let directory: string;
let open: MembershipLifecycle[];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-membership-'));
  open = [];
});
afterEach(async () => {
  await Promise.all(open.map((membership) => membership.close()));
  rmSync(directory, { recursive: true, force: true });
});

interface Asked {
  readonly seed?: MembershipLifecycle;
  readonly bind?: string;
  readonly env?: Record<string, string>;
  readonly tls?: PeerTls;
  readonly holdsMemories?: boolean;
  readonly roster?: readonly string[];
  readonly removed?: readonly string[];
  /** Result of the start of replication. @default it succeeds at once */
  readonly belongTo?: () => Promise<void>;
  /** Waits for the map of a cluster that membership has reported. @default the map is available at once */
  readonly hearMap?: () => Promise<void>;
  /** Receives the members. */
  readonly members?: (count: number) => void;
  /** How far the clock is ahead, in milliseconds. */
  readonly aheadMs?: () => number;
}

/** Replaces the replicated node, which has its own tests. Membership only calls it. */
function withoutReplication(
  id: string,
  { roster, hearMap = () => Promise.resolve(), belongTo = () => Promise.resolve(), members = () => undefined }: Asked,
): MembershipParts['driver'] {
  const card = { id: parseNodeId(id), storageId: `disk-of-${id}`, addresses: {}, zone: '', rack: '', capacity: 1 };
  return {
    card,
    isInMinorityMode: false,
    newestFormat: 1,
    links: { dialer: {} },
    map: () => roster && mapOf('the-cluster', roster.map(parseNodeId)),
    checkMayFound: () => Promise.resolve(),
    hearMap,
    joinCluster: belongTo,
    members: ({ length }) => members(length),
    setAddresses: () => undefined,
    leave: () => Promise.resolve(),
  };
}

/** The engine has created the directory before membership starts. */
function dataOf(id: string): string {
  const path = join(directory, id);
  mkdirSync(path, { recursive: true });
  return path;
}

async function member(id: string, asked: Asked = {}): Promise<MembershipLifecycle & { readonly warned: string[] }> {
  const { seed, bind = '127.0.0.1:0', env = {}, holdsMemories = false, removed = [], aheadMs = () => 0 } = asked;
  const warned: string[] = [];
  const { config } = resolveConfig({
    env: {
      ENGRAM_CLUSTER_ENABLED: 'true',
      ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
      ENGRAM_CLUSTER_SWIM_BIND: bind,
      ...(seed?.address ? { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: seed.address } : {}),
      ...env,
    },
    flags: {},
  });
  const note = (_details: object, message: string): void => void warned.push(message);
  const log = { info: () => undefined, warn: note, error: note };
  const host = machineHost();
  const membership = await NodeMembership.open(
    membershipSettings(config, { host, keyring: openClusterKeys(config, log).keyring, tls: asked.tls }),
    {
      host,
      driver: withoutReplication(id, asked),
      directory: dataOf(id),
      hasData: holdsMemories,
      random: host.random,
      log,
    },
  );
  const opened = new ReportedMembership(membership, {
    removed: () => new Set(removed.map(parseNodeId)),
    wallClockMs: () => Date.now() + aheadMs(),
    log,
  });
  open.push(opened);
  return Object.assign(opened, { warned });
}

const states = (membership: MembershipLifecycle) =>
  membership.nodes().map(({ id, state, self }) => `${id} ${state}${self ? ' self' : ''}`);

describe('two nodes, one the seed of the other,', () => {
  test('see each other with the metadata that each publishes', async () => {
    const one = await member('one');
    await one.join(services);
    const two = await member('two', { seed: one });
    await two.join({ ...services, http: '127.0.0.1:3' });
    await expect.poll(() => one.node(parseNodeId('two'))?.services).toEqual({ ...services, http: '127.0.0.1:3' });
    await expect.poll(() => two.node(parseNodeId('one'))?.services).toEqual(services);
    expect(states(two)).toEqual(['two alive self', 'one alive']);
    expect(peersOf(two)).toEqual({ alive: 1, suspect: 0, dead: 0, left: 0 });
    expect(countsOfCluster(two)).toMatchObject({ totalNodes: 2 });
    expect(two.metrics()?.members.alive).toBe(1);
  });

  test('see an announced departure as an event', async () => {
    const one = await member('one');
    await one.join(services);
    const two = await member('two', { seed: one });
    await two.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two alive']);
    await two.leave(5_000);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two left']);
    const missed = one.events?.read(`${one.nodes()[0]!.epoch}-0`, () => undefined).missed;
    expect(missed?.map(({ event: { type, node } }) => `${type} ${node.id}`)).toEqual(
      expect.arrayContaining(['joined two', 'left two']),
    );
    expect(countsOfCluster(one)).toMatchObject({ aliveNodes: 1, deadNodes: 1 });
  });

  test('do not meet if their clusters have different names, and log the foreign packets', async () => {
    const one = await member('one');
    await one.join(services);
    const two = await member('two', { seed: one, env: { ENGRAM_CLUSTER_NAME: 'other' } });
    await two.join(services);
    expect(two.warned.join()).toContain('no seed responded');
    await expect.poll(() => one.warned.join()).toContain('belongs to another cluster');
    expect([states(one), states(two)]).toEqual([['one alive self'], ['two alive self']]);
  });

  test('meet with a common key, and do not meet without one', async () => {
    const one = await member('one', { env: { ENGRAM_CLUSTER_SWIM_KEYS: key } });
    await one.join(services);
    const two = await member('two', { seed: one, env: { ENGRAM_CLUSTER_SWIM_KEYS: key } });
    await two.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two alive']);
    const stranger = await member('stranger', { seed: one });
    await stranger.join(services);
    expect(states(stranger)).toEqual(['stranger alive self']);
    expect(states(one)).not.toContain('stranger alive');
  });
});

test('members that are learned of at one moment are passed on once, not once for each', async () => {
  const told: number[] = [];
  const one = await member('one', { members: (count) => void told.push(count) });
  await one.join(services);
  const claims = Array.from(
    { length: 10 },
    (_, i) =>
      ({
        kind: 'claim',
        id: parseNodeId(`heard-${i}`),
        generation: 1,
        incarnation: 0,
        state: 'alive',
        address: parseAddress(`127.0.0.1:${i + 1}`),
        by: undefined,
        ageS: 0,
        metadata: undefined,
      }) as const,
  );
  const socket = createSocket('udp4');
  socket.send(
    encodePacket(packetHeader(parseClusterId('engram')), {
      from: { id: parseNodeId('other'), generation: 1, incarnation: 0 },
      messages: claims,
    }),
    Number(one.address?.split(':')[1]),
    '127.0.0.1',
  );
  await expect.poll(() => told).toContain(10);
  expect(told.filter((count) => count > 0 && count < 10)).toEqual([]);
  socket.close();
});

describe('forming a cluster', () => {
  const expecting = (count: number) => ({ ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: String(count) });
  const idOf = (membership: MembershipLifecycle) => membership.formation()?.clusterId;

  test('is left to an operator without an expected number of nodes; the other nodes join the cluster that is formed', async () => {
    const one = await member('one');
    await one.join(services);
    const two = await member('two', { seed: one });
    await two.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two alive']);
    expect(one.formation()).toMatchObject({
      state: 'forming',
      reason: expect.stringContaining('engram cluster init') as string,
    });
    const { clusterId, created } = await one.initialize();
    expect(created).toBe(true);
    await expect.poll(() => two.formation()).toEqual({ state: 'joined', clusterId, reason: '' });
    expect(await two.initialize()).toEqual({ clusterId, created: false });
  });

  test('happens by itself once the expected number of nodes have met, not earlier, and survives a restart', async () => {
    const one = await member('one', { env: expecting(3) });
    await one.join(services);
    const two = await member('two', { seed: one, env: expecting(3) });
    await two.join(services);
    await expect.poll(() => one.formation()?.reason).toBe('waiting for 1 more of the 3 nodes that are expected');
    const three = await member('three', { seed: one, env: expecting(3) });
    await three.join(services);
    await expect
      .poll(() => [one, two, three].map((node) => `${node.formation()?.state} ${node.formation()?.reason}`))
      .toEqual(['joined ', 'joined ', 'joined ']);
    expect(new Set([one, two, three].map(idOf)).size).toBe(1);
    const formed = idOf(one);
    await Promise.all([one.close(), two.close(), three.close()]);
    const again = await member('one', { env: expecting(3) });
    expect(again.formation()).toEqual({ state: 'joined', clusterId: formed, reason: '' });
  });

  test('does not bind a node to a cluster before another node has sent the map of it', async () => {
    const one = await member('one');
    await one.join(services);
    const { clusterId } = await one.initialize();
    let confirm = (): void => undefined;
    const two = await member('two', { seed: one, hearMap: () => new Promise((resolve) => (confirm = resolve)) });
    await two.join(services);
    await expect.poll(() => two.formation()?.reason).toBe(`about to belong to cluster ${clusterId}`);
    expect(existsSync(join(directory, 'two', 'cluster.json'))).toBe(false);
    confirm();
    await expect.poll(() => two.formation()?.state).toBe('joined');
    expect(existsSync(join(directory, 'two', 'cluster.json'))).toBe(true);
  });

  test('continues with replication as soon as the disk has room', async () => {
    let refusals = 2;
    const belongTo = async (): Promise<void> => {
      if (refusals-- > 0) throw new EngramError('disk_full', 'the disk is full');
    };
    const one = await member('one', { belongTo });
    await one.initialize();
    await expect.poll(() => one.failure()).toContain('the disk is full');
    await expect.poll(() => one.failure()).toBeUndefined();
    expect(refusals).toBe(-1);
  });

  test('is not recommended to a node whose seeds do not answer', async () => {
    const one = await member('one', {
      env: { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: '127.0.0.1:1', ENGRAM_CLUSTER_JOIN_TIMEOUT_MS: '200' },
    });
    await one.join(services);
    expect(one.formation()?.reason).toContain(
      'Discovery names 1 address, and none responds as a node of cluster engram: before you form one',
    );
  });

  test('keeps two clusters with the same name apart, and both report it until a minute after the other has gone', async () => {
    let aheadMs = 0;
    const one = await member('one', { aheadMs: () => aheadMs });
    const two = await member('two', { seed: one });
    await one.initialize();
    await two.initialize();
    await one.join(services);
    await two.join(services);
    for (const node of [one, two])
      await expect.poll(() => node.warned.join()).toContain('belongs to another cluster that is also called engram');
    expect([states(one), states(two)]).toEqual([['one alive self'], ['two alive self']]);
    expect(one.failure()).toContain('belongs to another cluster that is also called engram');
    // The nodes retry without end. SWIM reports this once a second at most, so these attempts cause several reports.
    const triedAgain = async (): Promise<number> => (
      await two.join(services), one.metrics()?.rejected['other-cluster-id'] ?? 0
    );
    await expect.poll(triedAgain, { interval: 300 }).toBeGreaterThan(5);
    const missed = one.events?.read(`${one.nodes()[0]!.epoch}-0`, () => undefined).missed ?? [];
    expect(
      missed.map(({ event }) => event.type).filter((type) => type === 'formed' || type === 'foreign-cluster'),
    ).toEqual(['formed', 'foreign-cluster']);
    expect(one.warned.filter((line) => line.includes('is also called engram'))).toHaveLength(1);
    await two.close();
    expect(one.failure()).toContain('is also called engram');
    aheadMs = 61_000;
    expect(one.failure()).toBeUndefined();
  });

  test('does not happen by itself on a node with data from the time when it ran alone', async () => {
    const one = await member('one', { env: expecting(1), holdsMemories: true });
    await one.join(services);
    expect(one.formation()).toMatchObject({
      state: 'forming',
      reason: expect.stringContaining('memories that it stored while it ran alone') as string,
    });
    expect((await one.initialize()).created).toBe(true);
    const two = await member('two', { seed: one, holdsMemories: true });
    await two.join(services);
    await expect.poll(() => two.formation()?.reason).toContain('does not join it because it holds memories');
  });
});

describe('a node of the roster that stays down', () => {
  test('counts as dead after a moment, even if membership has never learned of it', async () => {
    let aheadMs = 0;
    const one = await member('one', { roster: ['one', 'two', 'three'], aheadMs: () => aheadMs });
    await one.join(services);
    const two = await member('two', { seed: one });
    await two.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two alive']);
    aheadMs = startupGraceMs;
    expect(states(one)).toEqual(['one alive self', 'three dead', 'two alive']);
    expect(one.node(parseNodeId('three'))).toMatchObject({ state: 'dead', epoch: 0, incarnation: 0 });
    expect(countsOfCluster(one)).toEqual({
      totalNodes: 3,
      aliveNodes: 2,
      suspectNodes: 0,
      deadNodes: 1,
    });
    expect(peersOf(one)).toEqual({ alive: 1, suspect: 0, dead: 1, left: 0 });
    const three = await member('three', { seed: one });
    await three.join(services);
    await expect.poll(() => countsOfCluster(one)).toMatchObject({ totalNodes: 3, aliveNodes: 3 });
  });

  test('is not counted after its removal, whether alive or not', async () => {
    const one = await member('one', { roster: ['one'], removed: ['two'] });
    await one.join(services);
    const two = await member('two', { seed: one });
    await two.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two alive']);
    expect(countsOfCluster(one)).toMatchObject({ totalNodes: 1, aliveNodes: 1, deadNodes: 0 });
    await two.leave(5_000);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'two left']);
    expect(countsOfCluster(one)).toMatchObject({ totalNodes: 1, deadNodes: 0 });
    expect(peersOf(one)).toEqual({ alive: 0, suspect: 0, dead: 0, left: 0 });
  });
});

test('each start of a node has a higher generation, which is stored in its data directory', async () => {
  const first = await member('one');
  const { epoch } = first.nodes()[0]!;
  await first.close();
  const second = await member('one');
  expect(second.nodes()[0]!.epoch).toBeGreaterThan(epoch);
  expect(Number(readFileSync(join(directory, 'one', 'swim-epoch'), 'utf8'))).toBe(second.nodes()[0]!.epoch);
});

describe('a node id that another process uses', () => {
  test('is refused to the process that starts later, with the address of the other one, and no member learns of the attempt', async () => {
    const one = await member('one');
    await one.join(services);
    const first = await member('twin', { seed: one });
    await first.checkIdIsUnique();
    await first.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'twin alive']);
    const before = one.node(parseNodeId('twin'));
    const second = await member('twin', { seed: one });
    await expect(second.checkIdIsUnique()).rejects.toMatchObject({
      code: 'invalid_config',
      message: expect.stringMatching(
        new RegExp(`node id twin is taken: .* at ${first.address}; it was started at 20\\d\\d-`),
      ) as string,
      hint: expect.stringContaining('--node-id') as string,
    });
    expect(one.node(parseNodeId('twin'))).toEqual(before);
    expect(first.failure()).toBeUndefined();
  });

  test('is free again after the other process has ended, although other nodes still see it as alive', async () => {
    const one = await member('one');
    await one.join(services);
    const first = await member('twin', { seed: one });
    await first.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'twin alive']);
    await first.close();
    const second = await member('twin', { seed: one });
    await second.checkIdIsUnique();
    await second.join(services);
    await expect.poll(() => one.node(parseNodeId('twin'))).toMatchObject({ state: 'alive', address: second.address });
  });
});

describe('where nodes need certificates, the id of a node', () => {
  const opened: { close(): void }[] = [];
  afterEach(() => opened.splice(0).forEach((one) => one.close()));

  /** A certificate of the node, and a port where it is shown. */
  async function certified(node: string): Promise<{ readonly tls: PeerTls; readonly grpc: string }> {
    const certificates = mkdtempSync(join(directory, 'certificates-'));
    await createCertificates(certificates, [{ node, names: [] }], { cluster: 'engram', days: 1, nowMs: Date.now() });
    const file = (name: string): string => join(certificates, name);
    const log = { info: () => undefined, warn: () => undefined };
    const files = { caFile: file('ca.crt'), certFile: file(`${node}.crt`), keyFile: file(`${node}.key`) };
    const tls = new PeerTls({ cluster: 'engram', files, log });
    const listening = await tls.over(machineHost()).listen('127.0.0.1:0', () => undefined);
    opened.push(tls, listening);
    return { tls, grpc: `127.0.0.1:${listening.port}` };
  }

  test('is taken back from a process that has none, even if that claims to have started later', async () => {
    const one = await member('one');
    await one.join(services);
    const generation = join(dataOf('twin'), 'swim-epoch');
    writeFileSync(generation, `${Math.floor(Date.now() / 1_000) + 1_000}\n`);
    const stranger = await member('twin', { seed: one });
    await stranger.join(services);
    await expect.poll(() => states(one)).toEqual(['one alive self', 'twin alive']);
    writeFileSync(generation, '1\n');

    const { tls } = await certified('twin');
    const owner = await member('twin', { seed: one, tls });
    await owner.checkIdIsUnique();
    await owner.join(services);

    await expect.poll(() => stranger.failure()).toContain('another process runs as twin');
    await expect.poll(() => one.node(parseNodeId('twin'))).toMatchObject({ state: 'alive', address: owner.address });
    expect([owner.failure(), owner.warned.join()]).toEqual([
      undefined,
      expect.stringContaining('without the certificate of this node'),
    ]);
  });

  test('is refused as long as another process with its certificate runs', async () => {
    const one = await member('one');
    await one.join(services);
    const { tls, grpc } = await certified('twin');
    const first = await member('twin', { seed: one, tls });
    await first.join({ ...services, grpc });
    await expect.poll(() => states(one)).toEqual(['one alive self', 'twin alive']);

    const second = await member('twin', { seed: one, tls });

    await expect(second.checkIdIsUnique()).rejects.toThrow('The node id twin is taken');
  });
});

test('a node whose id another process has taken over takes no part in the cluster, and reports why', async () => {
  const one = await member('one');
  await one.join(services);
  const first = await member('twin', { seed: one });
  await first.join(services);
  await expect.poll(() => states(one)).toEqual(['one alive self', 'twin alive']);
  const second = await member('twin', { seed: one });
  await second.join(services);
  await expect
    .poll(() => first.failure() ?? second.failure())
    .toMatch(/another process runs as twin at 127\.0\.0\.1:\d+, .*node\.id/);
});

describe('nodes that are all restarted', () => {
  const dead = { ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'etcd', ENGRAM_CLUSTER_DISCOVERY_ETCD_ENDPOINTS: '127.0.0.1:1' };

  test.each([
    ['without a goodbye', (node: MembershipLifecycle) => node.close()],
    ['after a goodbye', (node: MembershipLifecycle) => node.leave(5_000)],
  ])('%s find each other although discovery names no node any more', async (_how, end) => {
    const one = await member('one');
    await one.join(services);
    const two = await member('two', { seed: one });
    const three = await member('three', { seed: one });
    for (const node of [two, three]) await node.join(services);
    const all = [one, two, three];
    for (const node of all) await expect.poll(() => peersOf(node)).toMatchObject({ alive: 2 });
    for (const node of all) await end(node);
    const again = await Promise.all(
      all.map((node) => member(String(node.nodes()[0]!.id), { bind: node.address!, env: dead })),
    );
    await Promise.all(again.map((node) => node.join(services)));
    for (const node of again) await expect.poll(() => peersOf(node)).toMatchObject({ alive: 2 });
  });

  test('keep their known peers while they meet no other node', async () => {
    const one = await member('one');
    await one.join(services);
    const two = await member('two', { seed: one });
    await two.join(services);
    const file = join(directory, 'one', 'swim-peers.json');
    await expect.poll(() => peersOf(one)).toMatchObject({ alive: 1 });
    await Promise.all([one.close(), two.close()]);
    const kept = readFileSync(file, 'utf8');
    expect(kept).toBe(`{"format":1,"peers":["${two.address}"]}\n`);
    const alone = await member('one');
    await alone.join(services);
    await alone.close();
    expect(readFileSync(file, 'utf8')).toBe(kept);
  });
});

describe('a start that fails', () => {
  test('because the port is taken names the configuration key to change', async () => {
    const one = await member('one');
    await expect(member('two', { bind: one.address! })).rejects.toMatchObject({
      code: 'address_in_use',
      message: `SWIM cannot listen on ${one.address}: the address is already in use.`,
      hint: expect.stringContaining('--swim-port') as string,
    });
  });

  test('because the address belongs to another machine names the configuration key', async () => {
    await expect(
      member('one', { bind: '192.0.2.1:7946', env: { ENGRAM_CLUSTER_SWIM_KEYS: key } }),
    ).rejects.toMatchObject({ code: 'invalid_config', message: expect.stringContaining('192.0.2.1:7946') as string });
  });
});

test('nodes before 0.9.0 are named in the log and in health until they leave', async () => {
  const today = await member('today');
  await today.join(services);
  const released = async (id: string, version: string) => {
    const node = await member(id, { seed: today });
    await node.join({ ...services, version });
    return node;
  };
  await released('compatible', '0.9.0');
  const old = [await released('first', '0.1.0'), await released('last', '0.8.0')];
  const placement = new FakePlacement();
  const named = (texts: readonly string[]) => texts.filter((text) => text.includes('before 0.9.0'));
  const reasons = async () => named((await healthIn(today, placement)).reasons);

  await expect.poll(reasons).toEqual([expect.stringMatching(/^first runs 0.1.0, last runs 0.8.0, .*stop all nodes/)]);
  expect(
    named(today.warned)
      .map((line) => line.split(' ')[0])
      .sort(),
  ).toEqual(['first', 'last']);
  expect(await clusterStatusIn(today, placement)).not.toBe('healthy');

  for (const node of old) await node.leave(5_000);
  await expect.poll(reasons).toEqual([]);
});
