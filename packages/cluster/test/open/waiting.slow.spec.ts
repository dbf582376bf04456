import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { freeAddress, key, opened, scratch } from './support.js';

const slow = { timeout: 120_000 };

test('a script may begin with 10 000 writes, before its node has started', slow, async () => {
  const store = opened({ directory: await scratch() }).store();
  const results = await Promise.all(Array.from({ length: 10_000 }, (_, at) => store.set(`k${at}`, at)));
  expect([new Set(results), await store.get('k9999')]).toEqual([new Set([true]), 9_999]);
});

test('a script that has met an outage exits, although its client keeps dialing', slow, async () => {
  const program = `
    const { openCluster } = await import('${new URL('../../src/index.ts', import.meta.url)}');
    const cluster = openCluster({ peers: '${await freeAddress()}', key: '${key}' });
    console.log(JSON.stringify((await cluster.health()).isReachable));`;
  const loader = new URL('../../../../tools/workspace/typescript.mjs', import.meta.url);
  const flags = [`--import=${loader}`, '--input-type=module', '--eval', program];
  expect((await promisify(execFile)(process.execPath, flags)).stdout.trim()).toBe('false');
});
