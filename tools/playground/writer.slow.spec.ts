import type { EngramClient } from '@engram/client';
import { expect, test } from 'vitest';
import { Writer } from './writer.js';

test('a memory that was acknowledged and cannot be read again is missing', async () => {
  const kept = new Map<string, string>();
  const forgetful: Pick<EngramClient, 'remember' | 'list'> = {
    remember: async (content, { id = '' } = {}) => {
      if (!id.endsWith('2')) kept.set(id, content);
      return { id, content } as never;
    },
    list: async () => ({ memories: [...kept].map(([id, content]) => ({ id, content }) as never), partial: false }),
  };
  const writer = new Writer(forgetful as EngramClient);
  writer.start();
  await expect.poll(() => writer.count.written, { timeout: 60_000 }).toBeGreaterThan(3);
  writer.stop();
  await expect.poll(() => writer.count.check?.written, { timeout: 60_000 }).toBe(writer.count.written);
  expect(writer.count.check!.found).toBeLessThan(writer.count.written);
});
