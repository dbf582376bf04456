import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import type { ApiClient } from '@engram/contract/client/api-client';
import { bench } from './bench.js';
import { fakeCli, run } from '../../../test/fake-cli.js';

const options = { timeout: 1, rate: 200, duration: 50, recalls: 0.5, connections: 2, space: 'measured' };

test('a duration without a unit is refused, because it would be milliseconds', async () => {
  expect(await run(['bench', '--duration', '60'])).toMatchObject({ code: 2, err: expect.stringContaining('60s') });
});

test.each([
  [['--keys', '10'], '--workload keys'],
  [['--rate', 'max'], '--workload keys'],
  [['--workload', 'keys', '--recalls', '0.5'], 'Leave out --recalls'],
  [['--workload', 'keys', '--keys', '0'], '--keys 20000'],
  [['--rate', '0'], '--rate 100'],
])('%j is refused', async (flags, hint) => {
  expect(await run(['bench', ...flags])).toMatchObject({ code: 2, err: expect.stringContaining(hint) });
});

test('what a node refuses is counted by its code, and times begin when a request was due', async () => {
  const forgotten: string[] = [];
  let stored = 0;
  const node = {
    with: () => node,
    members: async () => ({ members: [] }),
    metrics: async () => Promise.reject(new EngramError('forbidden', 'this key may not')),
    store: async () => {
      stored += 1;
      if (stored > 1 && stored % 2 === 0) throw new EngramError('overloaded', 'too much');
      return { id: `m${stored}` };
    },
    recall: () => new Promise((resolve) => setTimeout(resolve, 30)),
    forget: async (id: string) => void forgotten.push(id),
    close: () => undefined,
  } as unknown as ApiClient;
  const cli = fakeCli();
  expect(await bench(cli, node, { ...options, json: true })).toBe(3);
  const { stores, recalls } = JSON.parse(cli.printed.out) as Record<string, { refused: object; ms: { p50: number } }>;
  expect(stores).toMatchObject({ answered: 2, refused: { overloaded: 3 } });
  expect(recalls).toMatchObject({ answered: 5, refused: {} });
  expect(recalls!.ms.p50).toBeGreaterThanOrEqual(29);
  expect(forgotten.sort()).toEqual(['m1', 'm3', 'm5']);
});

test('memories that cannot be forgotten are named', async () => {
  const node = {
    with: () => node,
    members: async () => ({ members: [] }),
    metrics: async () => Promise.reject(new EngramError('forbidden', 'this key may not')),
    store: async () => ({ id: 'm' }),
    recall: async () => undefined,
    forget: async () => Promise.reject(new EngramError('unavailable', 'gone')),
    close: () => undefined,
  } as unknown as ApiClient;
  const cli = fakeCli();
  expect(await bench(cli, node, options)).toBe(0);
  expect(cli.printed.err).toBe('6 memories stay in the space measured\n');
});

test('a key that may not list the members gets its figures without the CPU time', async () => {
  const node = {
    with: () => node,
    members: async () => Promise.reject(new EngramError('forbidden', 'this key may not')),
    store: async () => ({ id: 'm' }),
    recall: async () => undefined,
    forget: async () => undefined,
    close: () => undefined,
  } as unknown as ApiClient;
  expect(await bench(fakeCli(), node, options)).toBe(0);
});
