import { readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { scratch } from '../../../test/open/support.js';
import { failure } from '../../../test/stand-ins.js';
import { anyVersion } from '../../core/store/commands.js';
import { never } from '../../core/store/rows.js';
import { encodePage } from '../../node/store/store-codec.js';
import { lockPrefix } from '../protocol/messages.js';
import { commands } from './commands.js';
import { dumpToFile, restore, rowsOf } from './dump.js';

const clientOf = (call) => ({
  timeOfDay: () => 1e9,
  storePorts: {
    partitions: 1,
    caller: { call: (_partition, request) => (request.verb === 'time' ? { version: 2e12 } : call(request)) },
  },
});
const holding = (...rows) =>
  clientOf(() => ({
    now: 1e7,
    value: encodePage(rows.map((each) => ({ value: '\x01', version: 1, expiresAt: never, ...each }))),
  }));
const [header, row] = [
  { dump: 'engram-store', version: 1 },
  { store: 's', key: 'k', value: 'AQ==' },
];
const dumpOf = (...rows) => [header, ...rows.map((each) => ({ ...row, ...each })), { keys: rows.length }];

async function fileOf(lines, encoding = 'utf8') {
  const path = join(await scratch(), 'dump');
  await writeFile(
    path,
    `\ufeff${lines.map((line) => (typeof line === 'string' ? line : JSON.stringify(line))).join('\n \n')}`,
    encoding,
  );
  return path;
}

test('a dump is ASCII, leaves locks out, and gives expiries by the clocks of the nodes', async () => {
  const path = await fileOf([]);
  expect(
    await dumpToFile(
      holding({ key: '\x01s\xc3\xa9' }, { key: `${lockPrefix}a` }, { key: '\0k', expiresAt: 3e7 }),
      path,
    ),
  ).toBe(2);
  expect(
    (await readFile(path, 'ascii'))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject(dumpOf({ key: 'é' }, { store: '', expiresAt: expect.closeTo(1.02e9, -6) }));
});

test('a dump that fails leaves the earlier one, and nothing else', async () => {
  const path = await fileOf(['earlier']);
  await expect(
    dumpToFile(
      clientOf(() => failure('unavailable')),
      path,
    ),
  ).rejects.toThrow('unavailable');
  expect([await readdir(dirname(path)), await readFile(path, 'utf8')]).toEqual([['dump'], '\ufeffearlier']);
});

test.each([
  [
    'dump',
    [],
    [JSON.stringify(header), expect.stringMatching(/^{"keys":0,"lastToken":2000000000000,"sha256":"\w{64}"}$/)],
  ],
  ['list', ['\x01bk', '\x01ak', '\x01bl'], ['a\t1', 'b\t2']],
])('%s prints the keys %j', async (name, keys, expected) => {
  const lines = [];
  await commands[name].run({
    client: holding(...keys.map((key) => ({ key }))),
    operands: [],
    print: (line) => lines.push(line),
  });
  expect(lines).toEqual(expected);
});

test.each([
  [dumpToFile, '', /no.* regular file/],
  [restore, '', /no.* regular file/],
  [dumpToFile, 'a/b', /its directory does not exist.*writable/],
  [restore, 'a', /it does not exist.*Nothing was restored/],
])('%o explains the wrong path %j', async (run, path, words) => {
  expect(await run({}, join(await scratch(), path)).catch(({ message, hint }) => message + hint)).toMatch(words);
});

test.each([
  ['line 1: this is not a dump', ['REDIS']],
  ['newer release', [{ ...header, version: 2 }]],
  ['cut short', [header, row]],
  ['1 keys in place of 2', [header, row, { keys: 2 }]],
  ['does not match its checksum', [header, row, { keys: 1, sha256: '' }]],
  ...['7', 0.5, 2 ** 53].map((lastToken) => ['line 3: this line is damaged', [header, { keys: 0, lastToken }]]),
  ['follows the end', [...dumpOf(), row]],
  ...[
    { store: 7 },
    { store: 'x'.repeat(256) },
    { key: '\ud800' },
    { key: 'x'.repeat(1_025) },
    { value: [1] },
    { value: 'AAAA' },
    { value: '1AAA' },
    { expiresAt: 'soon' },
    { value: btoa(`\xc6\0\x11\0\0${'x'.repeat(0x110000)}`) },
  ].map((damage) => ['line 5: this line is damaged', dumpOf({}, damage)]),
])('nothing is restored from a damaged dump: %s (%#)', async (words, lines) => {
  await expect(restore({}, await fileOf(lines), false)).rejects.toThrow(words);
});

test.each([
  [
    { key: 'é'.repeat(512) },
    false,
    'done',
    'restored',
    [{ key: `\x01s${'\xc3\xa9'.repeat(512)}`, value: '\x01', ifVersion: 0, ttlMs: never }],
  ],
  [{ expiresAt: 2e9 }, true, 'done', 'restored', [{ ifVersion: anyVersion, ttlMs: expect.closeTo(1e9, -6) }]],
  [{ expiresAt: null }, false, 'unmet', 'present', [{ ttlMs: never }]],
  [{ expiresAt: 1e9 - 1 }, false, 'done', 'expired', []],
])('a key from a dump in UTF-16 is written and counted (%#)', async (fields, overwrites, outcome, count, expected) => {
  const sent = [];
  const counts = await restore(
    clientOf((request) => (sent.push(request), { outcome })),
    await fileOf(dumpOf(fields), 'utf16le'),
    overwrites,
  );
  expect([counts, sent]).toMatchObject([{ restored: 0, expired: 0, present: 0, [count]: 1 }, expected]);
});

test.each(
  someOf([
    [2_048, '\x01'],
    [8, `\xc6\0\x0f\xff\xfb${'x'.repeat(2 ** 20 - 5)}`],
  ]).map(([count, value]) => ({ count, value: btoa(value) })),
)('a restore writes $count keys at once, and stops when the store is full', async ({ count, value }) => {
  let writes = 0;
  const path = await fileOf(dumpOf(...Array.from({ length: count + 1 }, () => ({ value }))));
  await expect(
    restore(
      clientOf(({ ifVersion }) => ((writes += Number(ifVersion === 0)), { outcome: 'full' })),
      path,
      false,
    ),
  ).rejects.toThrow('store is full');
  expect(writes).toBe(count);
});

test('the command says how many keys it has written to a file, or why it cannot', async () => {
  const [directory, client] = [await scratch(), holding({ key: '\0k' })];
  const dumpTo = (...names) =>
    commands.dump.run({ client, operands: [join(directory, ...names)], print: (line) => line });
  expect(await dumpTo('dump')).toBe(`Wrote 1 keys to ${join(directory, 'dump')}.`);
  await expect(dumpTo('absent', 'dump')).rejects.toThrow('its directory does not exist');
  await expect(restore(client, join(directory, 'absent'), false)).rejects.toThrow('it does not exist');
});

test('a key that never expires is dumped without an expiry', async () => {
  const rows = [];
  for await (const page of rowsOf(holding({ key: '\x01sk' }))) rows.push(...page);
  expect(rows).toEqual([{ store: 's', key: 'k', value: '\x01' }]);
});
