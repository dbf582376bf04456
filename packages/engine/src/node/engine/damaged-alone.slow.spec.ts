import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId, parseSpaceId, Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { openEngine } from './open-engine.js';

test('a node that runs alone names a damaged memory, recalls the others, starts again, and takes the memory anew', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-damaged-'));
  const open = () =>
    openEngine({ dataDirectory, version: 'test', random: Random.fromSeed('damage'), wallClockMs: Date.now });
  let engine = await open();
  onTestFinished(async () => {
    await engine.close();
    rmSync(dataDirectory, { recursive: true });
  });
  const [space, id] = [parseSpaceId('home'), parseMemoryId('door')];
  const draft = { space, id, content: 'the door code is 4711', tags: [] };
  await engine.storeBatch([draft, { space, content: 'the door is green', tags: [] }]);
  await engine.checkpoint();
  const path = join(dataDirectory, 'store', 'data.mdb');
  const file = openSync(path, 'r+');
  writeSync(file, '9', readFileSync(path).indexOf('4711'));
  closeSync(file);
  await engine.scrub.now();

  for (const run of ['running', 'restarted']) {
    expect(engine.health(), run).toEqual({ status: 'degraded', reasons: [expect.stringContaining('home/door')] });
    expect(() => engine.get(space, id)).toThrow('The memory door in space home is damaged');
    expect(await engine.recall({ spaces: [space], cue: { text: 'door' }, limit: 5 })).toMatchObject({
      memories: [{ memory: { content: 'the door is green' } }],
      missing: [{ reason: expect.stringContaining('home/door') }],
    });
    await engine.close();
    engine = await open();
  }
  await engine.store(draft);
  expect([engine.get(space, id).content, engine.health().status]).toEqual([draft.content, 'healthy']);
});
