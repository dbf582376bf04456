import { parseNodeId, type SpaceId } from '@engram/kernel';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { FakeMembership } from '../../../test/fake-membership.js';
import { FakePlacement } from '../../../test/fake-placement.js';
import { httpNode, type HttpNode } from '../../../test/http-node.js';
import { noClusterAdmin } from '../../health/cluster-admin.js';

const [one, two] = ['node-1', 'node-2'].map((id) => parseNodeId(id)) as [never, never];
let placement: FakePlacement;
let node: HttpNode;
let set: boolean[];

beforeAll(async () => {
  placement = new FakePlacement();
  const setMinorityMode = async (isOn: boolean) => {
    set.push(isOn);
    placement.isInMinorityMode = isOn;
    placement.splitStatus = {
      ...placement.splitStatus,
      isInMinorityMode: isOn,
      mode: isOn ? 'read_only' : 'read_write',
    };
    return { changed: true };
  };
  const operator = { ...noClusterAdmin, setMinorityMode };
  node = await httpNode({}, { membership: new FakeMembership(), placement, operator });
});
afterAll(() => node.close());
beforeEach(() => void (set = []));

const post = async (payload?: unknown, url = '/api/v1/cluster/force-minority-mode') => {
  const body = { payload: JSON.stringify(payload), headers: { 'content-type': 'application/json' } };
  const answer = await node.server.inject({ method: 'POST', url, ...(payload !== undefined && body) });
  return { status: answer.statusCode, body: answer.json<Record<string, unknown>>() };
};

test.each(['/api/v1/cluster', '/cluster'])(
  '%s/partition/status lists the first partitions that differ',
  async (base) => {
    const space = 'travel' as SpaceId;
    await node.engine.store({ space, content: 'A red ferry', tags: [] });
    const exceptions = Array.from({ length: 30 }, (_, index) => ({
      partition: index === 0 ? placement.partitionOf(space) : 2_000 + index,
      primary: two,
      mode: 'read_only' as const,
      obstacle: 'primary_unheard' as const,
    }));
    const before = placement.splitStatus;
    placement.splitStatus = { ...before, isPartitioned: true, unheard: [two], exceptions };
    const answer = (await node.server.inject(`${base}/partition/status`)).json<{ partitions: object[] }>();
    placement.splitStatus = before;
    expect(answer).toMatchObject({
      node: one,
      partitioned: true,
      is_majority: true,
      mode: 'read_write',
      minority_mode: false,
      unheard_nodes: [two],
      provisional_writes: 0,
      partitions_total: 30,
    });
    expect(answer.partitions).toHaveLength(20);
    expect(answer.partitions[0]).toMatchObject({
      spaces: [space],
      primary: two,
      mode: 'read_only',
      reason: 'primary_unheard',
    });
    expect(answer.partitions[1]).toMatchObject({ partition: 2_001, spaces: [] });
  },
);

test('minority mode is turned on and off, and the node says so', async () => {
  expect(await post({ enabled: true })).toMatchObject({
    status: 200,
    body: { minority_mode: true, mode: 'read_only' },
  });
  const ready = await node.server.inject('/readyz');
  expect([ready.statusCode, ready.body]).toEqual([503, expect.stringContaining('minority mode is on')]);
  const status = (await node.server.inject('/api/v1/system/status')).json<{ status: string; reasons: string[] }>();
  expect([status.status, status.reasons.join()]).toEqual(['degraded', expect.stringContaining('minority mode is on')]);
  expect(await post({ enabled: false })).toMatchObject({ status: 200, body: { minority_mode: false } });
  // Without a body the mode is turned on.
  await post(undefined, '/cluster/force-minority-mode');
  await post({ enabled: false });
  expect(set).toEqual([true, false, true, false]);
});

test.each([
  [{ enabled: 'yes' }, /enabled/],
  [{ enabled: null }, /enabled/],
  [{ enable: true }, /enable.*enabled/s],
  [[], /body/],
])('%j is refused with a reason', async (body, reason) => {
  const answer = await post(body);
  expect(answer.status).toBe(400);
  expect(JSON.stringify(answer.body)).toMatch(reason);
  expect(set).toEqual([]);
});
