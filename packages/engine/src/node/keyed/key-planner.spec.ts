import { expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';

test.each([
  [4, 'precondition_failed'],
  [5, 'unavailable'],
])('with format %i in the map, a put is refused as %s until the node has recorded format 5', async (number, code) => {
  const { engine, replicas } = await engineWithReplicas();
  replicas.map = () => ({ format: { number } });
  const put = () => engine.store({ space: notes, content: 'Graz', tags: [], metadata: { 'engram.key': 'city' } });
  await expect(put()).rejects.toMatchObject({ code });
  replicas.format = 5;
  expect((await put()).outcome).toBe('stored');
});
