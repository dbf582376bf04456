import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { fieldsOf } from '../http/keys/fields.js';
import { KeyAdmin } from './key-admin.js';
import { KeyFile, warnOfOwnKeys } from './key-store.js';
import { guardKeysLeftOff } from './keys-left-off.js';

const shop = { name: 'shop', roles: ['monitor'] } as const;
let directory: string;
let admin: KeyAdmin;
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-key-admin-'));
  admin = new KeyAdmin(await KeyFile.open(directory), () => 1_000);
});
afterEach(() => rmSync(directory, { recursive: true }));

test('an unknown key is neither rotated nor revoked, and later changes still succeed', async () => {
  const unknown = { code: 'key_not_found', details: { id: 'k1' } };
  await expect(admin.rotate('k1')).rejects.toMatchObject(unknown);
  await expect(admin.revoke('k1')).rejects.toMatchObject(unknown);
  const { key } = await admin.create(shop);
  expect([await admin.revoke(key.id), admin.list()]).toEqual([key, []]);
});

test.each([{ roles: ['reader'] }, { spaces: ['team'] }])(
  'a key has spaces exactly if its roles need them: %j',
  async (more) => {
    await expect(admin.create({ ...shop, ...more })).rejects.toMatchObject({ details: { field: 'spaces' } });
  },
);

test('a key is shown as expired from its last moment on', async () => {
  const { key } = await admin.create({ ...shop, expiresIn: '1s' });
  expect(fieldsOf(key, 1_999)).toMatchObject({ state: 'valid', expires_at: '1970-01-01T00:00:02.000Z' });
  expect(fieldsOf(key, 2_000).state).toBe('expired');
});

test('a node of a cluster warns of the keys that it had alone, if there are any', async () => {
  const warn = vi.fn();
  await warnOfOwnKeys(directory, { warn });
  await admin.create(shop);
  await warnOfOwnKeys(directory, { warn });
  expect(warn.mock.calls).toEqual([
    [{ file: join(directory, 'keys.json'), names: ['shop'] }, expect.stringContaining('engram keys create')],
  ]);
});

test.each([
  [{ values: { other: '1', 'key/k1': '{}' } }, false, 'The cluster of this node has keys'],
  [undefined, true, 'has asked clients for keys before'],
  [{ values: { other: '1' } }, true, undefined],
  [{}, false, undefined],
  [undefined, false, undefined],
])(
  'without a mode, with the map %j and an audit log (%s), clients are refused because: %s',
  async (map, hasAsked, why) => {
    if (hasAsked) mkdirSync(join(directory, 'audit'));
    const admit = await guardKeysLeftOff(directory, { map: () => map });
    if (why === undefined) expect(admit).not.toThrow();
    else expect(admit).toThrow(why);
  },
);

test('a node that runs alone and has never made a key needs no mode', async () => {
  mkdirSync(join(directory, 'audit'));
  expect(await guardKeysLeftOff(directory, undefined)).toBeUndefined();
});
