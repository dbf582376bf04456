import { expect, test } from 'vitest';
import { loadPeers } from './peers.js';

const { peers } = await loadPeers();
const memories = ['The workers retried twice', 'refreshAccessToken holds a mutex', '我们的数据库很大', 'Der Hund'].map(
  (content, at) => ({ id: `m${at}`, content, whenMs: 0 }),
);

test.each([
  ['FTS5 porter', 'en', 'retrying "or" NOT (zebra*', ['m0']],
  ['FTS5 porter', 'en', '?!', []],
  ['FTS5 trigram', 'en', '"ACCESS"\0', ['m1']],
  ['FTS5 trigram', 'en', 'a', []],
  ['MiniSearch', 'en', 'the mutax', ['m1']],
  ['MiniSearch', 'en', 'work', ['m0']],
  ['MiniSearch', 'zh', '数据库', ['m2']],
  ['MiniSearch', 'de', 'der', []],
])('%s, told %s, answers %j with %j', async (name, language, cue, expected) => {
  const index = await peers.find((peer) => peer.name === name)!.index(memories, language);
  expect(await index.search(cue)).toEqual(expected);
  index.close?.();
});

test('a peer that does not load is left out with the reason', async () => {
  expect(await loadPeers({ Absent: () => Promise.reject(new Error('no such package\nstack')) })).toEqual({
    peers: [],
    leftOut: [{ name: 'Absent', reason: 'no such package' }],
  });
});
