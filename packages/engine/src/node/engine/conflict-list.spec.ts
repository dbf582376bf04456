import { expect, test } from 'vitest';
import { engineWithReplicas } from '../../../test/scripted-replicas.js';
import { encodeChunk } from './snapshot-chunk.js';

test('conflicts of other spaces do not count towards the limit', async () => {
  const { engine, parts, store } = await engineWithReplicas();
  for (const space of ['art', 'zoo']) {
    await store('menu', { space });
    const memory = { ...engine.get(space, 'menu'), content: 'soup' };
    await parts.state.contents.append(0, encodeChunk([{ kind: 'store', memory }]));
  }
  const listed = (only) => engine.listConflicts({ limit: 1, ...only }).conflicts.map(({ memory }) => memory.space);
  const within = (space) => space === 'zoo';
  expect([{}, { space: 'zoo' }, { within }, { space: 'art', within }].map(listed)).toEqual([
    ['art'],
    ['zoo'],
    ['zoo'],
    [],
  ]);
});
