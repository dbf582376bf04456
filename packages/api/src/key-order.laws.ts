import fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { quickFetch } from '../test/quick-tier.js';
import { RoutedNodes, type RoutedNode } from '../test/routed-nodes.js';

let nodes: RoutedNodes;
beforeAll(async () => void (nodes = await RoutedNodes.start(['n1', 'n2'], {}, undefined, { linesPerGroupMax: 3 })));
afterAll(() => nodes.end());

interface Item {
  readonly key: string;
  readonly content: string;
  readonly embedding?: number[];
}

async function postBatch(node: RoutedNode, space: string, body: string, headers: Record<string, string>) {
  const response = await quickFetch(`${node.url}/api/v1/memory/batch?space=${space}`, {
    method: 'POST',
    headers,
    body,
  });
  expect(await response.text()).not.toMatch(/"error"/);
}

/** The spaces make three items a group. */
const arrayOf = (items: Item[]) => `[${items.map((item) => JSON.stringify(item).replace('{', '{'.padEnd(10_000)))}]`;
const json = { 'content-type': 'application/json' };

const ways: Record<string, (node: RoutedNode, space: string, items: Item[]) => Promise<unknown>> = {
  async puts(node, space, items) {
    for (const item of items) await node.request('POST', `/api/v1/memory?space=${space}`, item);
  },
  async deletes(node, space, items) {
    for (const { key } of items) await node.request('DELETE', `/api/v1/keyed-memory?space=${space}&key=${key}`);
  },
  array: (node, space, items) => postBatch(node, space, arrayOf(items), json),
  async 'repeated array'(node, space, items) {
    const headers = { ...json, 'idempotency-key': items[0]!.content };
    for (const via of [node, nodes.get('n1')]) await postBatch(via, space, arrayOf(items), headers);
  },
  lines: (node, space, items) =>
    postBatch(node, space, items.map((item) => `${JSON.stringify(item)}\n`).join(''), {
      'content-type': 'application/x-ndjson',
    }),
  async grpc(node, memorySpace, items) {
    const drafts = items.map(({ key, content }) => ({ memorySpace, content, metadata: { 'engram.key': key } }));
    const batches = drafts.flatMap((_, at) => (at % 3 === 0 ? [drafts.slice(at, at + 3)] : []));
    for await (const { results } of node.client.storeStream(batches))
      expect(results.filter(({ result }) => result.$case !== 'stored')).toEqual([]);
  },
};

const step = fc.record({
  way: fc.constantFrom(...Object.keys(ways)),
  via: fc.constantFrom('n1', 'n2'),
  // The first vectors of a space wait for each other.
  writes: fc.array(fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.boolean()), { minLength: 1, maxLength: 12 }),
});

test('any history of puts, deletes and batches ends as a Map would', async () => {
  let [spaces, values] = [0, 0];
  const property = fc.asyncProperty(fc.array(step, { maxLength: 4 }), async (steps) => {
    const space = nodes.place(`space-${++spaces}`, 'n1');
    const expected = new Map<string, string>();
    for (const { way, via, writes } of steps) {
      const items = writes.map(([key, hasVector]) => ({
        key,
        content: `value-${++values}`,
        ...(hasVector && { embedding: [1, 2] }),
      }));
      await ways[way]!(nodes.get(via), space, items);
      for (const { key, content } of items)
        if (way === 'deletes') expected.delete(key);
        else expected.set(key, content);
      const { status, body } = await nodes.get(via).request('GET', `/api/v1/memory?space=${space}`);
      const memories = status === 404 ? [] : (body as { content: string; metadata: object }[]);
      expect(new Map(memories.map(({ metadata, content }) => [metadata['engram.key'], content]))).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: cases(30) });
});
