import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { originKeys } from '../origins.js';
import { Reach } from './reach.js';

const hitOf = (project: string) => ({
  memory: { id: project, content: 'tea', tags: [], metadata: { [originKeys.project]: project } },
});
const found = { memories: [hitOf('shop'), hitOf('mill')], partial: false, missing: [] };
const inShop = (list: () => Promise<unknown>) =>
  new Reach({ recall: async () => found, list } as never, { name: 'shop', ids: ['shop'] }, 'mill');
const failing = (code: 'unavailable' | 'internal') => () => Promise.reject(new EngramError(code, 'No.'));

test('while the opt-outs cannot be read, a recall leaves the project that it names out and says so', async () => {
  expect(await inShop(async () => ({ memories: [] })).recall('tea')).toMatchObject(found);
  expect(await inShop(failing('unavailable')).recall('tea')).toMatchObject({
    memories: [hitOf('shop')],
    partial: true,
    missing: [{ reason: expect.stringContaining('other projects') }],
  });
  await expect(inShop(failing('internal')).recall('tea')).rejects.toMatchObject({ code: 'internal' });
});
