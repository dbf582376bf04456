import { parseClusterId, parseNodeId } from '@engram/kernel';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { mapOf } from '../../test/fake-placement.js';
import { RoutedNodes } from '../../test/routed-nodes.js';
import { PrimaryHeader, primaryHeader } from './primary-header.js';
import { unplaced } from '@engram/cluster/internal/node';

let nodes: RoutedNodes;
beforeAll(async () => {
  nodes = await RoutedNodes.start(['n1', 'n2', 'n3']);
  nodes.place('travel', 'n2');
  nodes.place('pets', 'n2');
  nodes.place('work', 'n3');
});
afterAll(() => nodes.end());

async function named(node: string, method: string, path: string, body?: unknown): Promise<string | null> {
  const { status, headers } = await nodes.get(node).request(method, path, body);
  expect(status).toBeLessThan(300);
  return headers.get(primaryHeader);
}

async function entryOf(node: string): Promise<string> {
  const { body } = await nodes.get(node).request('GET', '/', undefined, { accept: 'application/json' });
  return `${(body as { fingerprint: string }).fingerprint} ${nodes.get(node).httpAddress}`;
}

test('a response names the primary of its space, unless it comes from the primary', async () => {
  const draft = { id: 'ferry', content: 'The ferry leaves at nine', memory_space: 'travel' };
  const requests = [
    ['POST', '/api/v1/memory', draft],
    ['GET', '/api/v1/memory?space=travel', undefined],
    ['GET', '/api/v1/memory/ferry?space=travel', undefined],
    ['POST', '/api/v1/recall', { cue: { text: 'ferry' }, spaces: ['travel'] }],
  ] as const;
  for (const [method, path, body] of requests) {
    expect(await named('n1', method, path, body)).toBe(`${await entryOf('n2')} travel`);
    expect(await named('n2', method, path, body)).toBeNull();
  }
});

test('the response to a batch names each primary and each space once, in at most 1 KB', async () => {
  const batch = (spaces: readonly string[]) => spaces.map((memory_space) => ({ content: 'a note', memory_space }));
  expect(await named('n1', 'POST', '/api/v1/memory/batch', batch(['travel', 'work', 'home', 'pets', 'travel']))).toBe(
    `${await entryOf('n2')} travel pets, ${await entryOf('n3')} work`,
  );
  const many = Array.from({ length: 30 }, (_, at) => `${'s'.repeat(60)}-${at}`);
  const { length } = (await named('n2', 'POST', '/api/v1/memory/batch', batch(many)))!;
  expect(length).toBeGreaterThan(900);
  expect(length).toBeLessThanOrEqual(1_024);
});

test('nodes of the same name in different clusters have different fingerprints', () => {
  const node = parseNodeId('n1');
  const fingerprintIn = (cluster: string): string | undefined =>
    new PrimaryHeader(node, { ...unplaced, map: () => mapOf(parseClusterId(cluster), [node]) }, () => undefined)
      .fingerprint;
  expect(fingerprintIn('blue')).not.toBe(fingerprintIn('green'));
});
