import { networkInterfaces } from 'node:os';
import { afterEach, expect, test } from 'vitest';
import { group, closing, sourceOf, self } from '../../test/multicast-source-fixtures.js';
const signal = new AbortController().signal;
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

/** Most machines cannot route IPv6 multicast over loopback, so this test needs a network. */
const v6 = Object.entries(networkInterfaces()).find(([, addresses]) =>
  addresses?.some(({ internal, family }) => !internal && family === 'IPv6'),
)?.[0];
test.skipIf(v6 === undefined)(
  'an IPv6 group works in the same way',
  { meta: { skipReason: 'no interface has IPv6 multicast' } },
  async () => {
    const port = Number(group.split(':')[1]);
    const options = {
      group: `[ff02::${port.toString(16)}]:${port}`,
      announceMs: 60_000,
      ttl: 1,
      ...(v6 !== undefined && { interface: v6 }),
    };
    await sourceOf(options).register?.(self('n1', '[::1]:7001'), { signal });
    expect(await sourceOf(options).lookUp({ signal })).toEqual({ endpoints: ['[::1]:7001'], notes: [] });
  },
);
