import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCommand } from '../../src/open/command/run-command.js';
import { recordedLog } from '../stand-ins.js';
import { freeAddress, key, opened, scratch } from './support.js';

async function run(env: object, ...args: string[]) {
  let text = '';
  const output = { write: (more: string) => ((text += more), true) };
  return [await runCommand([...args, '--partitions', '2'], { env, stdout: output, stderr: output }), text];
}

test('of two directories that began alone, the one that has grown serves, and both can be dumped', {
  timeout: 300_000,
}, async () => {
  const peers = [await freeAddress(), await freeAddress(), await freeAddress()];
  const directories = [await scratch(), await scratch(), await scratch()];
  const [env, file] = [{ PEERS: peers.join(), CLUSTER_KEY: key }, join(await scratch(), 'dump')];
  const open = (at: number, options = {}) =>
    opened({ directory: directories[at], partitions: 2, log: recordedLog(), ...options });
  const node = (at: number) => open(at, { peers, key, listen: peers[at] });
  for (const [at, keys] of ['a', 'abc'].entries()) {
    const alone = open(at);
    for (const each of keys) await alone.store().set(each, at);
    await alone.close();
  }
  await Promise.all([1, 2].map((at) => node(at).ready()));

  const stray = node(0);
  const read = () =>
    stray
      .store()
      .get('a', { timeoutMs: 500 })
      .catch(({ message }) => message);
  await expect.poll(read, { timeout: 120_000 }).toContain('another cluster runs among them');
  expect(await run(env, 'status')).toEqual([1, expect.stringContaining(`${peers[0]} belongs to another cluster`)]);
  expect(await run(env, 'dump', file)).toEqual([0, expect.stringContaining('Wrote 3 keys')]);
  await stray.close();
  expect(await run({}, 'dump', file, '--directory', directories[0])).toEqual([
    0,
    expect.stringContaining('Wrote 1 keys'),
  ]);
});
