import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { freeRange } from '../../../test/free-range.js';
import { createSwim } from '../../index.js';

/** No timeout ends within a test. */
const protocol = { streamTimeoutMs: 600_000 };

async function start(options) {
  const node = await createSwim({ cluster: 'ranges', protocol, ...options });
  onTestFinished(() => node.close());
  return node;
}

test('nodes that start together with the same options form one cluster', async () => {
  const { range } = await freeRange(8);
  const nodes = await Promise.all([1, 2, 3].map(() => start({ listen: range, peers: [range] })));
  await Promise.all(nodes.map((node) => node.join()));
  for (const node of nodes) await expect.poll(() => node.members.reachable.length, { timeout: 20_000 }).toBe(3);
});

test('a join finds the only member at the end of a wide range', async () => {
  const { range, last } = await freeRange(40);
  const member = await start({ listen: `127.0.0.1:${last}` });
  await member.join();
  const node = await start({ listen: range, peers: [range] });
  expect((await node.join()).contacted).toEqual([member.address]);
});

test('a hung process hides no member on a later port', async () => {
  const { range, first, last } = await freeRange(6);
  const hung = createServer().listen(first, '127.0.0.1');
  onTestFinished(() => void hung.close());
  await once(hung, 'listening');
  const member = await start({ listen: `127.0.0.1:${last}` });
  await member.join();
  const node = await start({ listen: range, peers: [range] });
  expect((await node.join()).contacted).toEqual([member.address]);
});

test('a member of another cluster in the range is reported', async () => {
  const { range } = await freeRange(4);
  await (await start({ cluster: 'other', listen: range })).join();
  const node = await start({ listen: range, peers: [range] });
  await expect(node.join()).rejects.toMatchObject({ code: 'unavailable' });
});

test('a full range is named in the error', async () => {
  const { range } = await freeRange(2);
  await start({ listen: range });
  await start({ listen: range });
  await expect(start({ listen: range })).rejects.toMatchObject({ code: 'address_in_use', details: { address: range } });
});

test.each([
  [{ listen: '127.0.0.1:9-8' }, /listen must be a host with an ascending range/],
  [{ listen: '127.0.0.1:0', peers: ['127.0.0.1:1-999'] }, /peers\[0\] .* at most 256 ports/],
  [{ listen: '127.0.0.1:0', advertise: '127.0.0.1:8-9' }, /advertise takes one port/],
  [{ listen: '127.0.0.1:8-9', advertise: '127.0.0.1:8' }, /advertise must be a host without a port/],
  [{ listen: '127.0.0.1:8-9', directory: 'unused' }, /directory belongs to one process/],
])('%j is refused', async (options, message) => {
  await expect(start(options)).rejects.toThrow(message);
});
