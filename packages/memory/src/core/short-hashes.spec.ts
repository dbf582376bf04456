import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { LazyIndex } from './small-spaces/lazy-index.js';
import { UnreadTexts } from './backlog/unread-texts.js';

const hashOf = (at) => createHash('sha1').update(`${at}`).digest('hex');

test.each(someOf([6, 20, 1_000]))('the beginning of a hash finds its memory among %i', (count) => {
  const index = new LazyIndex(new UnreadTexts());
  const hashes = Array.from({ length: count }, (_, at) => hashOf(at));
  for (const [at, hash] of hashes.entries()) {
    const content = `Commit ${hash} closes ticket ${at}`;
    index.add({ space: 's', id: hash, content, tags: [], confidence: 1, whenMs: at * 1e8, storedAtMs: 0 });
  }
  const missed = hashes.flatMap((hash) =>
    [hash.slice(0, 7), hash.slice(0, 8).toUpperCase(), `what did commit ${hash.slice(0, 12)} do?`].filter(
      (text) => index.recall({ text }, { limit: 1 }).hits[0]?.id !== hash,
    ),
  );
  expect(missed).toEqual([]);
});
