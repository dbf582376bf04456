import fc from 'fast-check';
import { expect, test } from 'vitest';
import { anyNumber, anyText, attempt, refused } from '../../../tools/testing/test-inputs.js';
import { cases } from '../../../tools/testing/test-tier.js';
import { createDiscovery, staticSource } from '../src/index.js';

/** In place of DNS, which must not be asked for arbitrary names. */
const lookup = async () => ['127.0.0.2'];

test.each(['seed', 'self', 'name', 'refreshMs', 'timeoutMs', 'endpointsMax', 'discover', 'register'])(
  'any value for %s is refused, or costs no other source its endpoint',
  (place) =>
    fc.assert(
      fc.asyncProperty(anyText, anyNumber, async (text, number) => {
        const given = {
          seed: { seeds: [text] },
          name: { name: text },
          refreshMs: { refreshMs: number },
          timeoutMs: { timeoutMs: number },
        }[place];
        const discovery = await attempt(() =>
          createDiscovery({
            sources: [
              staticSource({ name: 'the-other', seeds: ['127.0.0.1:1'] }),
              staticSource({ seeds: ['127.0.0.1:1'], lookup, ...given }),
            ],
            lookup,
            ...{ self: { self: [text] }, endpointsMax: { endpointsMax: number } }[place],
          }),
        );
        if (discovery === refused) return;
        try {
          if (place === 'discover') await attempt(() => discovery.discover({ timeoutMs: number }));
          if (place === 'register')
            await attempt(() => discovery.register({ cluster: text, nodeId: text, swim: text }));
          const { endpoints, bySource } = await discovery.discover();
          expect(endpoints).toContain('127.0.0.1:1');
          if (place === 'name') expect(bySource['127.0.0.1:1']).toContain(text);
        } finally {
          await discovery.stop();
        }
      }),
      { numRuns: cases(200), endOnFailure: true },
    ),
);
