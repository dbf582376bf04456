import { readFileSync } from 'node:fs';
import { EngramError } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { commandOfRoute, forPeople, hintForPeople } from './hints.js';
import { run } from '../../../test/fake-cli.js';

const document = JSON.parse(readFileSync(new URL('../../../../../docs/openapi.json', import.meta.url), 'utf8')) as {
  paths: Record<string, object>;
};

describe('hints of a node are translated to the command line', () => {
  test.each([
    ['Add 1 more, or send force=true to accept 2 replicas.', 'Add 1 more, or add --force to accept 2 replicas.'],
    ['GET /api/v1/cluster/nodes lists those it has.', '`engram members` lists those it has.'],
    ['POST /api/v1/cluster/rebalance/resume first.', '`engram cluster rebalance --resume` first.'],
    [
      'POST /api/v1/cluster/force-minority-mode with {"enabled": false} ends it',
      '`engram cluster minority-mode off` ends it',
    ],
    ['Stop it, or start this one with another data directory.', 'Stop it, or start this one with another --data-dir.'],
    ['GET /api/v1/cluster/nodes/n1 describes it.', 'GET /api/v1/cluster/nodes/n1 describes it.'],
  ])('%s', (said, read) => {
    expect(forPeople(said)).toBe(read);
  });

  test('also the default hint of an error code', () => {
    expect(hintForPeople(new EngramError('unavailable', 'x'))).not.toMatch(/jitter/);
    expect(hintForPeople(new EngramError('unavailable', 'x', { hint: 'Plug it in.' }))).toBe('Plug it in.');
  });
});

test.each(Object.entries(commandOfRoute))('%s exists, and so does %s', async (route, command) => {
  const [method, path] = route.toLowerCase().split(' ') as [string, string];
  expect(document.paths[path]).toHaveProperty(method);
  const [, ...words] = command.split(' ');
  const { code, out } = await run([...words.filter((word) => !word.startsWith('-')), '--help']);
  expect(code).toBe(0);
  for (const option of words.filter((word) => word.startsWith('-'))) expect(out).toContain(option);
});
