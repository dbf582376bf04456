/** With the real model. Where it can be neither found nor fetched, the tests that need it are skipped. */
import { homedir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { openReranker } from './reranker.js';

/** Kept between runs. */
const cacheDirectory = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'engram-tests');
const reranker = await openReranker({ cacheDirectory }).catch((error: Error) => {
  if (!error.message.match(/cannot be fetched(?!.*checksum)/)) throw error;
  console.warn(`cannot open the real reranker: ${error.message}`);
  return undefined;
});

describe.runIf(reranker !== undefined)(
  'the model ms-marco',
  { meta: { skipReason: 'the model ms-marco cannot be fetched' } },
  () => {
    afterAll(() => reranker!.close());
    const question = 'How many people live in Berlin?';
    const answer =
      'Berlin had a population of 3,520,031 registered inhabitants in an area of 891.82 square kilometers.';

    test('gives the logits that its authors publish, but for the rounding of its weights', async () => {
      const [high, low] = await reranker!.relevance(question, [answer, 'Berlin is well known for its museums.']);
      expect(Math.abs(high! - 8.607)).toBeLessThan(0.4);
      expect(Math.abs(low! + 4.32)).toBeLessThan(0.4);
    });

    test('finds an answer deep in a long text, and reads texts and questions of any length', async () => {
      const filler = 'The soup needs more salt. '.repeat(150);
      const texts = [`${filler}${answer} ${filler}`, filler, '', '漢字 🐈', 'x'.repeat(100_000)];
      const [deep, ...others] = await reranker!.relevance(question, texts);
      for (const other of others) expect(other).toBeLessThan(deep! - 5);
      expect(await reranker!.relevance('why '.repeat(10_000), [filler])).toEqual([expect.any(Number)]);
    });

    test('refuses more texts than it can hold, and has room again when a call is given up', async () => {
      const [alone] = await reranker!.relevance(question, [answer]);
      const gone = new AbortController();
      const many = reranker!.relevance(question, new Array<string>(512).fill('x'), { signal: gone.signal });
      await expect(reranker!.relevance(question, [answer])).rejects.toMatchObject({ code: 'overloaded' });
      gone.abort(new Error('too late'));
      const next = reranker!.relevance(question, [answer]);
      await expect(many).rejects.toThrow('too late');
      expect(await next).toEqual([alone]);
    });

    test.each<[unknown, unknown, string]>([
      ['a', [undefined], 'texts[0] must be a string; got undefined'],
      ['a', new Array(1), 'texts[0] must be a string'],
      [null, ['b'], 'question must be a string; got null'],
      ['a', 'b', 'texts must be an array'],
      ['a', new Array(513).fill('x'), 'at most 512 texts'],
    ])('refuses wrong arguments, and answers the calls before and after them (%#)', async (asked, texts, why) => {
      const before = reranker!.relevance('a', ['b']);
      await expect(reranker!.relevance(asked as never, texts as never)).rejects.toMatchObject({
        code: 'invalid_argument',
        message: expect.stringContaining(why),
      });
      expect(await reranker!.relevance('a', ['b'])).toEqual(await before);
    });

    test('rejects open and later calls when it is closed', async () => {
      const open = reranker!.relevance(question, new Array<string>(500).fill(answer)).catch((error: unknown) => error);
      await reranker!.close();
      expect(await open).toMatchObject({ code: 'shutting_down' });
      await expect(reranker!.relevance(question, [answer])).rejects.toMatchObject({ code: 'shutting_down' });
    });
  },
);

test('a name that is neither known nor a folder is refused with the known names and the files that a folder needs', async () => {
  await expect(openReranker({ model: join(cacheDirectory, 'nothing'), cacheDirectory })).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('(ms-marco, mxbai)'),
    hint: expect.stringContaining('model.safetensors'),
  });
});
