import type { AddressInfo } from 'node:net';
import { EngramClient } from '@engram/client';
import { EngramError, parseNodeId } from '@engram/kernel';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { FakeMembership } from '../../../test/fake-membership.js';
import { FakePlacement } from '../../../test/fake-placement.js';
import { httpNode, type HttpNode } from '../../../test/http-node.js';
import { noClusterAdmin } from '../../health/cluster-admin.js';

// The tests use real sockets on a machine that may be busy, so the timeouts are generous.
vi.setConfig({ expect: { poll: { timeout: 60_000 } } });

const wireNode = (id: string, state: string) => ({
  id,
  state,
  self: id === 'node-1',
  address: `${id}:7946`,
  http: `${id}:7432`,
  grpc: `${id}:50051`,
  version: '1.2.3',
  epoch: 7,
  incarnation: 2,
  changed_at: '2024-05-01T09:00:00.000Z',
});

async function get(node: HttpNode, url: string): Promise<{ status: number; body: unknown }> {
  const { statusCode, body } = await node.server.inject(url);
  return { status: statusCode, body: JSON.parse(body) as unknown };
}

describe('a node of a cluster', () => {
  let membership: FakeMembership;
  let placement: FakePlacement;
  let node: HttpNode;
  beforeAll(async () => {
    membership = new FakeMembership();
    placement = new FakePlacement();
    node = await httpNode({}, { membership, placement });
  });
  afterAll(() => node.close());
  beforeEach(() => {
    membership.peers = { 'node-2': 'alive', 'node-3': 'suspect', 'node-4': 'dead', 'node-5': 'left' };
    membership.formed = new FakeMembership().formed;
  });

  // The map has only the local node yet.
  const all = [
    { ...wireNode('node-1', 'alive'), roster: 'active' },
    wireNode('node-2', 'alive'),
    wireNode('node-3', 'suspect'),
    wireNode('node-4', 'dead'),
    wireNode('node-5', 'left'),
  ];

  test.each(['/api/v1/cluster/members', '/cluster/members'])(
    'lists the members at %s, the local node first',
    async (url) => {
      expect(await get(node, url)).toEqual({
        status: 200,
        body: { mode: 'distributed', cluster: 'test', members: all },
      });
    },
  );

  test.each(['/api/v1/cluster/nodes', '/cluster/nodes'])('lists the nodes as a bare array at %s', async (url) => {
    expect(await get(node, url)).toEqual({ status: 200, body: all });
  });

  test.each(['/api/v1/cluster/health', '/cluster/health'])(
    'says how the cluster is at %s, itself counted, dead and left together',
    async (url) => {
      const health = {
        mode: 'distributed',
        cluster: 'test',
        cluster_id: 'the-cluster',
        state: 'joined',
        status: 'healthy',
        quorum: true,
        service: expect.objectContaining({ summary: 'Writes, gets and recalls work.' }),
        coordinator: { name: 'builtin' },
        under_replicated: 0,
        total_nodes: 5,
        alive_nodes: 2,
        suspect_nodes: 1,
        dead_nodes: 2,
        format: { finalized: 1, possible: 1, held_back_by: [] },
      };
      const nodes = all.map((each) => ({
        ...each,
        addr: each.address,
        last_seen: each.state === 'alive' ? 0 : expect.closeTo((Date.now() - Date.parse(each.changed_at)) / 1_000, -3),
      }));
      expect(await get(node, url)).toEqual({ status: 200, body: { ...health, nodes } });
    },
  );

  test('describes one node, and gives a hint for an unknown id', async () => {
    expect(await get(node, '/api/v1/cluster/nodes/node-4')).toEqual({
      status: 200,
      body: { ...wireNode('node-4', 'dead'), primary_spaces: [], partial: false },
    });
    expect(await get(node, '/api/v1/cluster/nodes/node-1')).toMatchObject({
      status: 200,
      body: { roster: 'active', primaries: 1024, copies: 1024, primary_spaces: ['default'] },
    });
    expect(await get(node, '/api/v1/cluster/nodes/node-9')).toMatchObject({
      status: 404,
      body: { error: { code: 'node_not_found', node: 'node-9', retryable: false } },
    });
    expect(await get(node, '/api/v1/cluster/nodes/..%2Fx')).toMatchObject({
      status: 400,
      body: { error: { code: 'invalid_argument' } },
    });
  });

  test('counts peers in its status, and stays healthy without peers that hold nothing', async () => {
    expect(await get(node, '/api/v1/system/status')).toMatchObject({
      body: { status: 'healthy', peers: { alive: 1, suspect: 1, dead: 1, left: 1 } },
    });
    for (const url of ['/health', '/api/v1/system/health']) {
      expect(await get(node, url)).toMatchObject({
        status: 200,
        body: {
          status: 'healthy',
          reasons: [],
          cluster: {
            cluster: 'test',
            status: 'healthy',
            total_nodes: 5,
            alive_nodes: 2,
            suspect_nodes: 1,
            dead_nodes: 2,
          },
        },
      });
    }
  });

  test('never counts a removed node, whatever the state of its process', async () => {
    membership.gone = new Set(['node-2', 'node-4'].map(parseNodeId));
    try {
      const totals = { total_nodes: 3, alive_nodes: 1, suspect_nodes: 1, dead_nodes: 1 };
      expect(await get(node, '/api/v1/cluster/health')).toMatchObject({ body: totals });
      expect(await get(node, '/health')).toMatchObject({ body: { cluster: totals } });
      expect(await get(node, '/api/v1/system/status')).toMatchObject({
        body: { peers: { alive: 0, suspect: 1, dead: 0, left: 1 } },
      });
    } finally {
      membership.gone = new Set();
    }
  });

  test.each(['/api/v1/cluster/initialize', '/cluster/initialize'])(
    'that belongs to no cluster yet is not ready and says why, until %s forms one',
    async (url) => {
      membership.formed = { state: 'forming', reason: 'waiting for a cluster' };
      expect(await get(node, '/readyz')).toEqual({
        status: 503,
        body: { ready: false, reasons: ['the node belongs to no cluster yet: waiting for a cluster'] },
      });
      expect(await get(node, '/health')).toMatchObject({
        status: 200,
        body: { status: 'degraded', reasons: ['the node belongs to no cluster yet: waiting for a cluster'] },
      });
      expect(await get(node, '/cluster/health')).toMatchObject({
        body: { state: 'forming', waiting_for: 'waiting for a cluster' },
      });
      const formed = { cluster: 'test', cluster_id: 'formed-by-hand', created: true };
      expect((await node.server.inject({ method: 'POST', url })).json()).toEqual(formed);
      expect((await node.server.inject({ method: 'POST', url })).json()).toEqual({ ...formed, created: false });
      expect(await get(node, '/readyz')).toMatchObject({ status: 200 });
    },
  );

  test('that belongs to a cluster reports no majority before it has received the cluster map from one', async () => {
    const known = placement.known;
    placement.known = undefined;
    const reasons = [expect.stringContaining('waits for a majority')];
    expect(await get(node, '/readyz')).toEqual({ status: 503, body: { ready: false, reasons } });
    for (const url of ['/health', '/api/v1/system/health'])
      expect(await get(node, url)).toMatchObject({
        status: 503,
        body: { status: 'no_quorum', reasons, cluster: { status: 'critical', quorum: false } },
      });
    expect(await get(node, '/api/v1/system/status')).toMatchObject({
      status: 200,
      body: { status: 'no_quorum', reasons, durability: { copies: 0 } },
    });
    placement.known = known;
    expect(await get(node, '/readyz')).toEqual({ status: 200, body: { ready: true, reasons: [] } });
    expect(await get(node, '/health')).toMatchObject({ body: { status: 'healthy', reasons: [] } });
  });

  test('without a majority is ready only for spaces that are available, and says so to who asks for those', async () => {
    placement.quorum = false;
    const statuses: number[] = [];
    for (const policy of ['available', 'majority', 'any'])
      statuses.push((await get(node, `/readyz?policy=${policy}`)).status);
    placement.quorum = true;
    expect(statuses).toEqual([200, 503, 400]);
  });

  test.each([
    [false, 200],
    [true, 503],
  ])('says that it is being filled, and is unready only after a lost disk (%s)', async (isRestoring, status) => {
    Object.assign(placement, { filling: { replicas: 63, isRestoring } });
    const answer = await get(node, '/readyz');
    Object.assign(placement, { filling: undefined });
    expect(answer).toMatchObject({ status, body: { replicas_filling: 63 } });
  });

  test('reports the same number of peers in its metrics and in its answers', async () => {
    const { body } = await node.server.inject('/metrics');
    for (const state of ['alive', 'suspect', 'dead', 'left'])
      expect(body).toContain(`engram_cluster_members_${state} 1\n`);
  });

  test('that does not reach a majority takes no writes, so it is neither ready nor healthy', async () => {
    placement.quorum = false;
    try {
      const reasons = [expect.stringContaining('does not reach a majority')];
      expect(await get(node, '/readyz')).toEqual({ status: 503, body: { ready: false, reasons } });
      for (const url of ['/health', '/api/v1/system/health'])
        expect(await get(node, url)).toMatchObject({
          status: 503,
          body: { status: 'no_quorum', reasons, cluster: { status: 'critical', quorum: false } },
        });
      expect(await get(node, '/api/v1/system/status')).toMatchObject({
        status: 200,
        body: { status: 'no_quorum', reasons },
      });
      expect((await node.server.inject('/metrics')).body).toContain('engram_cluster_quorum 0');
    } finally {
      placement.quorum = true;
    }
  });

  test('with fewer replicas than configured is ready, and degraded until there are enough', async () => {
    const { known } = placement;
    membership.peers = {};
    placement.known = { ...known!, policies: { ...known!.policies, followersWanted: 2, ack: 'quorum' } };
    try {
      const reasons = [
        '1024 of 1024 partitions have fewer than the 3 copies that are configured; 1 node is active: start 2 more, or ask for fewer with POST /api/v1/cluster/replication/config',
      ];
      expect(await get(node, '/readyz')).toMatchObject({ status: 200 });
      expect(await get(node, '/health')).toMatchObject({
        status: 200,
        body: { status: 'degraded', reasons, cluster: { status: 'degraded', under_replicated: 1024 } },
      });
      expect(await get(node, '/api/v1/system/status')).toMatchObject({
        body: { status: 'degraded', durability: { ack: 'quorum', copies: 1, copies_wanted: 3 } },
      });
    } finally {
      placement.known = known;
    }
  });

  test.each(['needsRestart', 'hasLostVote'])('is not alive if only a restart mends it: %s', async (state) => {
    Object.assign(placement, { [state]: true });
    const { status } = await get(node, '/livez');
    Object.assign(placement, { [state]: false });
    expect([status, (await get(node, '/livez')).status]).toEqual([503, 200]);
  });

  test('whose replication has stopped is not ready, with the reason', async () => {
    placement.failure = 'replication stopped because of a bug';
    try {
      const told = { reasons: ['replication stopped because of a bug'] };
      expect(await get(node, '/readyz')).toMatchObject({ status: 503, body: told });
      expect(await get(node, '/health')).toMatchObject({ status: 200, body: { ...told, status: 'degraded' } });
    } finally {
      placement.failure = undefined;
    }
  });

  test('that was decommissioned is not ready, and the reason says what to do with it', async () => {
    placement.isRemoved = true;
    try {
      expect(await get(node, '/readyz')).toEqual({
        status: 503,
        body: { ready: false, reasons: [expect.stringContaining('was decommissioned')] },
      });
    } finally {
      placement.isRemoved = false;
    }
  });

  test.each([{ name: 'orders' }, [], 1, null])(
    'forms no cluster when the body %j asks for something that would not happen',
    async (payload) => {
      membership.formed = { state: 'forming', reason: 'waiting for a cluster' };
      const answer = await node.server.inject({
        method: 'POST',
        url: '/cluster/initialize',
        headers: { 'content-type': 'application/json' },
        payload: JSON.stringify(payload),
      });
      expect(answer).toMatchObject({ statusCode: 400 });
      expect(answer.json()).toMatchObject({
        error: { code: 'invalid_argument', hint: expect.stringContaining('cluster.name') as string },
      });
      expect(membership.formed).toMatchObject({ state: 'forming' });
    },
  );

  test('forms a cluster when the body is the empty object that some clients always send', async () => {
    membership.formed = { state: 'forming', reason: 'waiting for a cluster' };
    expect(
      (
        await node.server.inject({
          method: 'POST',
          url: '/cluster/initialize',
          headers: { 'content-type': 'application/json' },
          payload: '{}',
        })
      ).json(),
    ).toMatchObject({ created: true });
  });

  test('does not form a cluster for a page of another site', async () => {
    const answer = await node.server.inject({
      method: 'POST',
      url: '/api/v1/cluster/initialize',
      headers: { origin: 'https://elsewhere.example' },
    });
    expect(answer).toMatchObject({ statusCode: 400 });
  });

  test.each(['/api/v1/cluster/discovery/health', '/cluster/discovery/health'])(
    'says at %s which sources name peers and which fail',
    async (url) => {
      membership.discovered = {
        endpoints: 3,
        complete: true,
        sources: [
          {
            source: 'static',
            state: 'ok',
            total: 3,
            reachable: 2,
            watching: false,
            registered: false,
            lastRefreshAtMs: Date.parse('2024-05-01T09:00:00Z'),
            nextRefreshAtMs: Date.parse('2024-05-01T09:00:30Z'),
            consecutiveFailures: 0,
            notes: [],
          },
          {
            source: 'dns',
            state: 'failing',
            total: 0,
            watching: false,
            registered: false,
            lastError: 'dns: no answer',
            consecutiveFailures: 2,
            notes: ['odd'],
          },
        ],
      };
      expect(await get(node, url)).toEqual({
        status: 200,
        body: {
          status: 'degraded',
          endpoints: 3,
          complete: true,
          sources: [
            {
              source: 'static',
              state: 'ok',
              total: 3,
              reachable: 2,
              watching: false,
              registered: false,
              last_refresh: '2024-05-01T09:00:00.000Z',
              next_refresh: '2024-05-01T09:00:30.000Z',
              consecutive_failures: 0,
              notes: [],
            },
            {
              source: 'dns',
              state: 'failing',
              total: 0,
              reachable: 0,
              watching: false,
              registered: false,
              last_error: 'dns: no answer',
              consecutive_failures: 2,
              notes: ['odd'],
            },
          ],
        },
      });
    },
  );

  test('that no longer takes part in the cluster is degraded, with the reason', async () => {
    membership.troubled = 'another process runs as node-1';
    try {
      const told = { status: 'degraded', reasons: ['another process runs as node-1'] };
      expect(await get(node, '/health')).toMatchObject({ status: 200, body: told });
      expect(await get(node, '/api/v1/system/status')).toMatchObject({ body: told });
    } finally {
      membership.troubled = undefined;
    }
  });
});

describe('a node that runs alone', () => {
  let node: HttpNode;
  beforeAll(async () => void (node = await httpNode()));
  afterAll(() => node.close());

  const self = {
    id: 'node-1',
    state: 'alive',
    self: true,
    epoch: 1,
    incarnation: 0,
    changed_at: expect.any(String) as string,
  };

  test('reports a healthy cluster of one node', async () => {
    expect(await get(node, '/cluster/members')).toEqual({ status: 200, body: { mode: 'single', members: [self] } });
    expect(await get(node, '/cluster/nodes')).toEqual({ status: 200, body: [self] });
    expect(await get(node, '/api/v1/cluster/nodes/node-1')).toEqual({
      status: 200,
      body: { ...self, primary_spaces: ['default'], partial: false },
    });
    expect(await get(node, '/cluster/health')).toEqual({
      status: 200,
      body: {
        mode: 'single',
        status: 'healthy',
        service: expect.objectContaining({
          after_loss: 'After the loss of this node, writes, gets and recalls would fail.',
        }),
        quorum: true,
        under_replicated: 0,
        total_nodes: 1,
        alive_nodes: 1,
        suspect_nodes: 0,
        dead_nodes: 0,
        nodes: [{ ...self, last_seen: 0 }],
      },
    });
  });

  test('has no cluster to change, and reports no imbalance', async () => {
    for (const path of ['nodes/node-1/drain', 'rebalance', 'replication/repair']) {
      const answer = await node.server.inject({ method: 'POST', url: `/cluster/${path}` });
      expect(answer).toMatchObject({ statusCode: 409 });
      expect(answer.json()).toMatchObject({
        error: { code: 'runs_alone', message: expect.stringContaining('runs alone') as string },
      });
    }
    expect((await node.server.inject('/cluster/rebalance/status')).json()).toMatchObject({ state: 'complete' });
  });

  test('is never cut off, and has no minority mode', async () => {
    await expect(noClusterAdmin.setMinorityMode(true)).rejects.toBeInstanceOf(EngramError);
    expect((await node.server.inject('/cluster/partition/status')).json()).toMatchObject({
      partitioned: false,
      mode: 'read_write',
    });
    const refused = await node.server.inject({ method: 'POST', url: '/cluster/force-minority-mode' });
    expect([refused.statusCode, refused.json<{ error: object }>().error]).toMatchObject([409, { code: 'runs_alone' }]);
  });

  test.each([
    ['spaces', { spaces: [{ space_id: 'default', memories: 0, epoch: 1, primary_node: 'node-1', replica_nodes: [] }] }],
    ['partitions', []],
    [
      'balance',
      {
        max_imbalance: 0,
        imbalance: 0,
        primary_imbalance: 0,
        under_replicated: 0,
        nodes: [{ node: 'node-1', copies: 0, primaries: 0 }],
      },
    ],
    ['replication/lag', []],
    [
      'replication/status',
      {
        state: 'alone',
        epoch: 0,
        voters: [],
        factor: 0,
        copies: 1,
        partitions: 0,
        leading: 0,
        following: 0,
        under_replicated: [],
        unshipped_entries: 0,
        entries_set_aside: 0,
        replicas: [],
      },
    ],
    [
      'convergence',
      { converged: true, without_primary: 0, divergence_count: 0, waiting: 0, nodes: [], missing_nodes: [] },
    ],
    ['discovery/health', { endpoints: 0, sources: [] }],
  ])('reports only itself at /cluster/%s', async (path, body) => {
    expect(await get(node, `/cluster/${path}`)).toMatchObject({ status: 200, body });
  });

  test.each(['purge', 'backup/snapshot'])('refuses a %s if it lacks the service', async (path) => {
    const answer = await node.server.inject({ method: 'POST', url: `/api/v1/cluster/${path}`, payload: {} });
    expect([answer.statusCode, answer.json().error.code]).toEqual([409, 'precondition_failed']);
  });

  test('finalizes an upgrade by itself, at most once', async () => {
    const finalize = () => node.server.inject({ method: 'POST', url: '/cluster/finalize-upgrade' });
    expect((await finalize()).statusCode).toBe(200);
    expect((await finalize()).json().status).toBe('nothing_to_finalize');
  });

  test('reports that it has no events', async () => {
    expect(await get(node, '/api/v1/cluster/events')).toMatchObject({
      status: 409,
      body: {
        error: {
          code: 'runs_alone',
          message: expect.stringContaining('runs alone') as string,
          hint: expect.stringContaining('cluster.enabled') as string,
        },
      },
    });
  });
});

interface SentEvent {
  readonly id: string | undefined;
  readonly event: string | undefined;
  readonly data: { type?: string; members?: unknown[]; node?: { id: string } };
}

/** Follows the events of a node until the stream is cancelled. */
class Follower {
  readonly #stopping = new AbortController();
  readonly seen: SentEvent[] = [];
  readonly response: Response;
  readonly ended: Promise<void>;

  static async of(url: string, headers: Record<string, string> = {}): Promise<Follower> {
    const stopping = new AbortController();
    return new Follower(await fetch(url, { headers, signal: stopping.signal }), stopping);
  }

  private constructor(response: Response, stopping: AbortController) {
    this.response = response;
    this.#stopping = stopping;
    this.ended = this.#read().catch(() => undefined);
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.ended;
  }

  async #read(): Promise<void> {
    let text = '';
    for await (const chunk of this.response.body!.pipeThrough(new TextDecoderStream())) {
      text += chunk;
      const blocks = text.split('\n\n');
      text = blocks.pop()!;
      for (const block of blocks) {
        const field = (name: string) => new RegExp(`^${name}: (.*)$`, 'm').exec(block)?.[1];
        const data = field('data');
        if (data !== undefined)
          this.seen.push({ id: field('id'), event: field('event'), data: JSON.parse(data) as SentEvent['data'] });
      }
    }
  }
}

describe('the events of a cluster @slow', () => {
  let membership: FakeMembership;
  let node: HttpNode;
  let url: string;
  let followers: Follower[];
  beforeEach(async () => {
    membership = new FakeMembership();
    node = await httpNode({}, { membership, placement: new FakePlacement() });
    await node.server.listen({ host: '127.0.0.1', port: 0 });
    url = `http://127.0.0.1:${(node.server.server.address() as AddressInfo).port}/api/v1/cluster/events`;
    followers = [];
  });
  afterEach(async () => {
    await Promise.all(followers.map((follower) => follower.stop()));
    await node.close();
  });

  async function follow(headers?: Record<string, string>): Promise<Follower> {
    const follower = await Follower.of(url, headers);
    followers.push(follower);
    return follower;
  }
  const ids = ({ seen }: Follower) => seen.map(({ id }) => id);

  test('begin with all members and continue with changes', async () => {
    membership.peers = { 'node-2': 'alive' };
    membership.happen('joined', 'node-2', 'alive');
    const follower = await follow();
    expect(follower.response.headers.get('content-type')).toBe('text/event-stream');
    expect(follower.response.headers.get('cache-control')).toBe('no-store');
    membership.happen('suspect', 'node-2', 'suspect');
    await expect.poll(() => follower.seen).toHaveLength(2);
    expect(follower.seen[0]).toMatchObject({
      id: '42-1',
      event: 'members',
      data: { mode: 'distributed', members: [{ id: 'node-1' }, { id: 'node-2' }] },
    });
    expect(follower.seen[1]).toEqual({
      id: '42-2',
      event: 'suspect',
      data: { type: 'suspect', at: '2024-05-01T10:00:00.000Z', node: wireNode('node-2', 'suspect') },
    });
  });

  test('resume after the last event that the reader received', async () => {
    for (const state of ['alive', 'suspect', 'dead'] as const) membership.happen('updated', 'node-2', state);
    const follower = await follow({ 'last-event-id': '42-1' });
    await expect.poll(() => follower.seen).toHaveLength(2);
    membership.happen('joined', 'node-2', 'alive');
    await expect.poll(() => follower.seen).toHaveLength(3);
    expect(ids(follower)).toEqual(['42-2', '42-3', '42-4']);
  });

  test.each(['42-1', '41-9', 'nonsense'])(
    'restart with all members when the last event of the reader, %s, is not available',
    async (lastId) => {
      for (let n = 0; n < 6; n += 1) membership.happen('updated', 'node-2', 'alive');
      const follower = await follow({ 'last-event-id': lastId });
      await expect.poll(() => follower.seen).toHaveLength(1);
      expect(follower.seen[0]).toMatchObject({ id: '42-6', event: 'members' });
    },
  );

  test('have a maximum number of readers, and accept another one after a reader has left', async () => {
    const first = await follow();
    await follow();
    const refused = await fetch(url);
    expect([refused.status, ((await refused.json()) as { error: { code: string } }).error.code]).toEqual([
      429,
      'overloaded',
    ]);
    await first.stop();
    await expect.poll(() => membership.events.readers).toBe(1);
    expect((await follow()).response.status).toBe(200);
  });

  test('reach a client of the library, which connects again and misses nothing', async () => {
    let cut = new AbortController();
    const stop = new AbortController();
    const client = new EngramClient({
      url: new URL(url).origin,
      fetch: (to, { signal, ...init }) => fetch(to, { ...init, signal: AbortSignal.any([signal!, cut.signal]) }),
    });
    const events = client.events({ signal: stop.signal });
    expect((await events.next()).value).toMatchObject({ type: 'members', data: { mode: 'distributed' } });
    const next = events.next();
    const before = cut;
    cut = new AbortController();
    before.abort();
    membership.happen('suspect', 'node-2', 'suspect');
    membership.happen('dead', 'node-2', 'dead');
    expect((await next).value).toMatchObject({ type: 'suspect', data: { node: { id: 'node-2' } } });
    expect((await events.next()).value).toMatchObject({ type: 'dead' });
    stop.abort(new Error('enough'));
    await expect(events.next()).rejects.toThrow('enough');
  });

  test('end when the server stops, without waiting for the readers', async () => {
    const follower = await follow();
    await expect.poll(() => follower.seen).toHaveLength(1);
    await node.server.close();
    await follower.ended;
    expect(membership.events.readers).toBe(0);
  });
});
