import { homedir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../config/index.js';
import { keys } from '../config/keys.js';
import { run } from '../../test/fake-cli.js';

const home = join(import.meta.dirname, 'no-such-home');

test.each([
  ['page', '--data-dir=~/x'],
  ['store', 'a note', '--api-key-file', '~/x'],
  ['import', '~/x'],
  ['certs', 'show', '~/x'],
  ['config', 'check', '--config', '~/x'],
  ['spaces'],
])('~ is the home directory for engram %s', async (...argv) => {
  const env = { HOME: home, USERPROFILE: home, ENGRAM_URL: 'http://127.0.0.1:1' };
  const { out, err } = await run(argv, { env: { ...env, ...(argv.length === 1 && { ENGRAM_CA: '~/x' }) } });
  expect(out + err).toContain(join(home, 'x'));
});

test('~ is the home directory in every key that takes a path, and in no other', () => {
  const paths = [...keys.values()].filter(({ path }) =>
    /(?:_file|_dir|directory|kubeconfig|embedder|reranker)$/.test(path),
  );
  expect([...keys.values()].filter(({ isPath }) => isPath)).toEqual(paths);
  expect(loadConfig({ env: { ENGRAM_NODE_DATA_DIR: '~/x' } }).config.node.data_dir).toBe(join(homedir(), 'x'));
  expect(() => loadConfig({ env: { ENGRAM_CONFIG: '~/no-such.toml' } })).toThrow(homedir());
});
