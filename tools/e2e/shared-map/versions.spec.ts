/** Today's maps beside those of later releases, whose messages are today's, rewritten on the way. */
import { openSharedMap } from '@engram/gossip';
import { expect, test } from 'vitest';
import { packed, unpacked } from '../../../packages/gossip/src/core/gossip-messages.js';
import { World } from './world.js';

type Items = readonly unknown[];
const pushKind = 2;

function chunkOf(message: Uint8Array): Buffer {
  const chunk = Buffer.concat([Buffer.alloc(8), message]);
  chunk.writeUInt32BE(message.length);
  return chunk;
}

/** @param send Is given the items of each message, and sends any in their place. */
async function open(world: World, index: number, send = (items: Items, post) => post(items)) {
  const options = world.optionsOf(index);
  const request = (to, chunk, about) =>
    send(unpacked(chunk.subarray(8)), (items) => options.swim.request(to, chunkOf(packed(items)), about));
  const map = await world.settle(openSharedMap<number>({ ...options, swim: { ...options.swim, request } }));
  const reports = [];
  map.on('peer-reported', ({ reason }) => reports.push(reason));
  return { map, reports };
}

test('maps use the real kinds once they have met', async () => {
  const world = new World(1, 2);
  const versions = [];
  const send = (items, post) => (versions.push(items[0]), post(items));
  const [{ map }] = [await open(world, 0, send), await open(world, 1, send)];
  expect(versions[0]).toBe(1);
  versions.length = 0;
  map.set('key', 1);
  await world.run(10_000);
  expect(new Set(versions)).toEqual(new Set([2]));
});

test('maps go on beside one that sends an invented message and an invented field', async () => {
  const world = new World(1, 3);
  const inventing = async (items, post) => {
    await post([2, 1, 3, 77, false, 'invented', [1, [2]]]).catch(() => undefined);
    return post([...(items[0] === 2 ? items.with(2, 3) : items), ['invented']]);
  };
  const all = [await open(world, 0), await open(world, 1, inventing), await open(world, 2)];
  for (const [at, { map }] of all.entries()) map.set(`${at}`, at);
  await world.settle(Promise.all(all.map(({ map }) => map.replicated())));
  await world.run(10_000);
  expect(all.map(({ map, reports }) => [map.size, reports])).toEqual(Array(3).fill([3, []]));
});

const ofLaterRelease = (_items, post) => post([3, 3, 4, 'anything']);
const refusal = '0 speaks versions 3 to 4 of the protocol of @engram/gossip, and this process speaks versions 1 to 2';

test('a map does not open from a peer without a common version', async () => {
  const world = new World(1, 2);
  await open(world, 0, ofLaterRelease);
  await expect(open(world, 1)).rejects.toMatchObject({
    code: 'precondition_failed',
    message: `Cannot copy the map "map" from 0: ${refusal}.`,
    hint: expect.stringContaining('Upgrade this process'),
  });
});

test('an open map reports such a peer once, and tells it its own versions', async () => {
  const world = new World(1, 2);
  const { reports } = await open(world, 1);
  const { swim } = world.optionsOf(0);
  for (let count = 0; count < 3; count++) {
    const answer = await world.settle(swim.request('1', chunkOf(packed([3, 3, 4])), { topic: 'gossip/map' }));
    expect(unpacked(answer).slice(0, 3)).toEqual([2, 1, 2]);
  }
  expect(reports).toEqual([refusal]);
});

test('a message above the limit that a peer has told is not sent, and the peer is reported', async () => {
  const world = new World(1, 2);
  const pushes = [];
  const withLowLimit = (items, post) => post(items.map((item) => (item === 16 * 1024 * 1024 ? 1_000 : item)));
  const counting = (items, post) => (items[3] === pushKind && pushes.push(items), post(items));
  await open(world, 0, withLowLimit);
  const { map, reports } = await open(world, 1, counting);
  map.set('key', 'x'.repeat(2_000));
  await world.run(500);
  expect([pushes, reports]).toEqual([[], [expect.stringContaining('at most 1000 bytes')]]);
});
