import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCommand } from '../../src/open/command/run-command.js';
import { opened, scratch } from './support.js';

async function run(...args: string[]) {
  let text = '';
  const output = { write: (more: string) => ((text += more), true) };
  return [await runCommand(args, { env: {}, stdout: output, stderr: output }), text];
}

test('the command reads, dumps and restores the store of a running program @slow', { timeout: 60_000 }, async () => {
  const directory = await scratch();
  const [file, cluster] = [join(await scratch(), 'dump'), opened({ directory })];
  const at = (...args: string[]) => run(...args, '--directory', directory);
  await cluster.ready();
  await cluster.store('wägen').set('é\n', new Set([1n]), { ttlMs: 3_600_000 });
  await cluster.store().set('a', { b: 1 });
  expect(await at('status')).toEqual([0, expect.stringContaining('takes writes')]);
  expect(await at('recover')).toEqual([0, expect.stringContaining('nothing needs')]);
  expect(await at('list')).toEqual([0, '""\t1\nwägen\t1\n']);
  expect(await at('list', 'wägen')).toEqual([0, '"é\\n"\n']);
  expect(await at('get', 'wägen', 'é\n')).toEqual([0, 'Set(1) { 1n }\n']);
  expect(await cluster.lock('name', () => at('dump', file))).toEqual([0, `Wrote 2 keys to ${file}.\n`]);
  expect(await at('delete', 'wägen', 'é\n')).toEqual([0, '']);
  await cluster.store().set('a', 2);

  const absent = join(directory, 'absent', 'dump');
  expect(await at('dump', absent)).toEqual([2, expect.stringContaining(`${absent}: its directory does not exist`)]);
  expect(await at('restore', absent)).toEqual([2, expect.stringContaining(`${absent}: it does not exist`)]);
  expect(await at('dump', join(file, 'dump'))).toEqual([2, expect.stringContaining('Cannot write')]);

  const dump = await readFile(file, 'utf8');
  const restore = (text: string | Buffer, ...flags: string[]) =>
    writeFile(file, text).then(() => at('restore', file, ...flags));
  for (const [damaged, words] of [
    [dump.replace(/{"keys".*/, ''), 'cut short'],
    [dump.replace('"keys":2', '"keys":3'), 'in place of 3'],
    [dump.replace('"key":"a"', '"key":"b"'), 'checksum'],
    [dump.replace('"lastToken":', '"lastToken":-'), 'checksum'],
    [dump.replace('"value":"', '"value":"AAAA'), 'line 2: this line is damaged'],
    [dump.replace('"version":1', '"version":2'), 'newer release'],
    [dump + dump, 'follows the end'],
    ['REDIS0011', 'not a dump'],
  ])
    expect(await restore(damaged)).toEqual([2, expect.stringContaining(words)]);
  const withoutChecksum = dump.replace(/{"keys".*/, '{"keys":2}');
  expect(await restore(withoutChecksum.replace(/"expiresAt":\d+/, '"expiresAt":1'))).toEqual([
    0,
    expect.stringContaining('1 that have expired, and 1 that exist'),
  ]);
  expect(await at('get', 'wägen', 'é\n')).toEqual([1, expect.stringContaining('has no key')]);

  const fromPowerShell = Buffer.from(`\ufeff${dump.replaceAll('\n', '\r\n')}`, 'utf16le');
  expect(await restore(fromPowerShell, '--overwrite')).toEqual([0, expect.stringContaining('Restored 2 keys')]);
  expect(await at('get', 'a')).toEqual([0, '{"b":1}\n']);
  expect(await cluster.store('wägen').getEntry('é\n')).toMatchObject({
    value: new Set([1n]),
    ttlMs: expect.closeTo(3_600_000, -6),
  });
});

test.each([
  ['toString', 'no command'],
  ['get', 'too few'],
  ['get a --yes', 'no option --yes'],
  ['get a --directory nowhere', 'no store in nowhere'],
  ['get a --peers localhost', 'CLUSTER_KEY is needed'],
  ['node', 'needs --directory'],
  ['node --expect three', 'positive whole number'],
])('`%s` is refused', async (line, words) => {
  expect(await run(...line.split(' '))).toEqual([2, expect.stringContaining(words)]);
});
