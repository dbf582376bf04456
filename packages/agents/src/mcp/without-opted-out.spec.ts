import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { originKeys } from '../origins.js';
import { withoutOptedOut } from './without-opted-out.js';

const hitOf = (project: string) => ({
  memory: { id: project, content: 'tea', tags: [], metadata: { [originKeys.project]: project } },
});
const found = { memories: [hitOf('shop'), hitOf('mill')], partial: false, missing: [] };
const inShop = (list: () => Promise<unknown>) =>
  withoutOptedOut({ recall: async () => found, list } as never, { name: 'shop', ids: ['shop'] });
const failing = (code: 'unavailable' | 'internal') => () => Promise.reject(new EngramError(code, 'No.'));

test('while the opt-outs cannot be read, a recall leaves other projects out and says so', async () => {
  expect(await inShop(async () => ({ memories: [] })).recall('tea')).toEqual(found);
  expect(await inShop(failing('unavailable')).recall('tea')).toEqual({
    memories: [hitOf('shop')],
    partial: true,
    missing: [{ reason: expect.stringContaining('other projects') }],
  });
  await expect(inShop(failing('internal')).recall('tea')).rejects.toMatchObject({ code: 'internal' });
});
