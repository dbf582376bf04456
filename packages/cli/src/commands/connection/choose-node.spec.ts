/** Here the default port looks closed. tools/e2e/process/choosing-node.spec.ts has a real node there. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { userDirectory } from '@engram/terminal/home-paths';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { fakeCli, run } from '../../../test/fake-cli.js';
import { chooseNode } from './choose-node.js';

let home: string;
let env: Record<string, string>;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'engram-choice-'));
  env = { HOME: home, USERPROFILE: home };
});
afterEach(() => {
  for (const directory of [home, 'data']) rmSync(directory, { recursive: true, force: true });
});

const addAgents = () => mkdirSync(join(userDirectory(env), 'local-tls'), { recursive: true });
function addNearbyNode() {
  mkdirSync('data', { mode: 0o700 });
  writeFileSync('data/local-access.json', '{"url":"http://127.0.0.1:7432","key":"k"}', { mode: 0o600 });
}
const chosen = async (use, options = {}) =>
  (await chooseNode(fakeCli({ env }), { timeout: 30_000, ...options }, use)).dataDir;

test.each([
  ['exists', false, false],
  ['exists', true, true],
  ['always', false, true],
  ['always', true, true],
  ['never', true, false],
])('without another node, the use "%s" with agents: %s goes to them: %s', async (use, hasAgents, isChosen) => {
  if (hasAgents) addAgents();
  expect(await chosen(use)).toBe(isChosen ? userDirectory(env) : undefined);
});

test('a node that is the only candidate is used', async () => {
  addNearbyNode();
  expect(await chosen('always')).toBeUndefined();
});

test.each(['ENGRAM_URL', 'ENGRAM_KEY', 'ENGRAM_NODE_DATA_DIR'])('%s leaves no choice to make', async (name) => {
  addAgents();
  env[name] = 'given';
  expect(await chosen('always')).toBeUndefined();
});

test('a --url that a script has left empty does not mean the agents', async () => {
  addAgents();
  expect(await chosen('always', { url: '' })).toBeUndefined();
});

test.each(
  someOf([
    'forget a',
    'import -',
    'import - --dry-run',
    'import - --from engram',
    'export',
    'secrets',
    'recall tea',
    'store tea',
    'list',
    'history a',
    'purge',
    'spaces',
    'patterns',
    'conflicts list',
    'projects',
    'reembed a b',
  ]),
)('engram %s refuses to choose between two nodes, and names both', async (line) => {
  addAgents();
  addNearbyNode();
  const { code, out, err } = await run(line.split(' '), { env, stdin: '{"content":"Tea"}\n' });
  expect([code, out]).toEqual([2, '']);
  for (const directory of [userDirectory(env), resolve('data')]) expect(err).toContain(directory);
});

test.each(someOf(['import - --from engram', 'status', 'cluster health']))(
  'engram %s fails while its server is down, and leaves the agents alone',
  async (line) => {
    addAgents();
    const { code, err } = await run(line.split(' '), { env, stdin: '{"content":"Tea"}\n' });
    expect([code, err]).toEqual([1, expect.stringContaining('no node responds at http://127.0.0.1:7432')]);
  },
);
