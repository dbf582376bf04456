import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  anyBytes,
  anyNumber,
  anyText,
  anyViewKind,
  attempt,
  lend,
  refused,
} from '../../../tools/testing/test-inputs.js';
import { cases } from '../../../tools/testing/test-tier.js';
import { addresses, open, take } from './open-logs.js';
import { temporaryDirectory } from './temporary-directory.js';

const runs = { numRuns: cases(150), endOnFailure: true };

test('any bytes and any text are refused, or read unchanged from a follower', async () => {
  const replicas = await addresses('a', 'b');
  const [a, b] = await Promise.all(['a', 'b'].map((id) => open({ id, replicas, primary: 'a' })));
  await expect.poll(() => a.status().role).toBe('primary');
  const read = async (position: number) => Buffer.from((await take(b, 1, position))[0], 'latin1');
  await fc.assert(
    fc.asyncProperty(anyBytes(1024 * 1024), anyViewKind, anyText, async (bytes, kind, text) => {
      const [first, second] = await Promise.all([
        attempt(() => lend(bytes, kind, (view) => a.append(view))),
        attempt(() => a.append(text)),
      ]);
      if (first !== refused) expect((await read(first)).equals(bytes)).toBe(true);
      if (second !== refused) expect((await read(second)).toString()).toBe(text);
    }),
    runs,
  );
});

test('a list of any bytes and texts is refused, or read unchanged after a follower has forwarded it', async () => {
  const replicas = await addresses('a', 'b');
  const [a, b] = await Promise.all(['a', 'b'].map((id) => open({ id, replicas })));
  await expect.poll(() => b.status().primary).toBe('a');
  await fc.assert(
    fc.asyncProperty(anyBytes(1024 * 1024), anyViewKind, anyText, async (bytes, kind, text) => {
      const positions = await attempt(() => lend(bytes, kind, (view) => b.append([view, text])));
      if (positions === refused) return;
      const [first, second] = (await take(a, 2, positions[0])).map((read) => Buffer.from(read, 'latin1'));
      expect(first.equals(bytes)).toBe(true);
      expect(second.toString()).toBe(text);
    }),
    runs,
  );
});

test('no number stops a log, and a cursor of any name is refused or outlasts a restart', async () => {
  const directory = await temporaryDirectory();
  const log = await open({ directory });
  await log.saveCursor('the oldest', await log.append('first'));
  const saved = new Map<string, number>();
  await fc.assert(
    fc.asyncProperty(anyText, anyNumber, fc.boolean(), async (name, number, replicated) => {
      await attempt(() => log.trim(number));
      await attempt(() => log.follow(number).return?.());
      await attempt(() => log.read(number).next());
      await attempt(() => log.append('late', { timeoutMs: number }), 'deadline_exceeded');
      await attempt(() => log.deleteCursor(name));
      saved.delete(name);
      for (const position of [number, await log.append('next')])
        if ((await attempt(() => log.saveCursor(name, position, { replicated }))) !== refused)
          saved.set(name, position);
    }),
    runs,
  );
  await log.close();
  const again = await open({ directory });
  expect([...saved.keys()].map((name) => again.cursor(name))).toEqual([...saved.values()]);
});
