/** The tests of a single node's API once more, through a node that forwards every request to the primary. */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, vi } from 'vitest';
import { forwarding } from '../../test/http-node.js';
import { RoutedNodes } from '../../test/routed-nodes.js';

beforeAll(() => {
  forwarding.start = async () => {
    const nodes = await RoutedNodes.start(['node-1', 'node-2']);
    const [primary, { engine, routed, placement }] = [nodes.get('node-1').engine, nodes.get('node-2')];
    nodes.get('node-2').map = { ...nodes.get('node-2').map, format: { number: 4, release: '0.4.0' } };
    // A test that spies on the engine examines what HTTP passes on, which a forwarded batch would not show.
    const operationsFor = (caller) => (vi.isMockFunction(primary.storeBatch) ? primary : routed.for(caller));
    return { primary, front: { engine, operationsFor, placement }, close: () => nodes.end() };
  };
});
afterAll(() => void (forwarding.start = undefined));

describe.each([
  'memories/routes',
  'batches/routes',
  'recall/routes',
  'spaces/routes',
  'client-filters',
  'large-integers',
  'mcp/repeats',
  '../grpc/memory-methods',
])('%s', async (name) => {
  const file = ['spec', 'slow.spec'].map((tier) => new URL(`${name}.${tier}.ts`, import.meta.url)).find(existsSync);
  // Test files share a process, and a module runs once for each URL.
  await import(`${file!.href}?forwarded`);
});
