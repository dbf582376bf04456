import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseSpaceId, Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { openEngine } from './open-engine.js';

test('a node that runs alone serves with damaged old log files, and reports each until they are deleted', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-old-log-'));
  const errors: string[] = [];
  const open = (retainBytes: number) =>
    openEngine({
      dataDirectory,
      version: 'test',
      random: Random.fromSeed('damage'),
      wallClockMs: Date.now,
      wal: { segmentBytesMax: 200_000, groupBytesMax: 100_000, entryBytesMax: 50_000, retainBytes },
      log: { info: () => undefined, warn: () => undefined, error: (_fields, text) => void errors.push(text) },
    });
  let engine = await open(2 ** 30);
  onTestFinished(async () => {
    await engine.close();
    rmSync(dataDirectory, { recursive: true });
  });
  const space = parseSpaceId('home');
  for (let at = 0; at < 20; at++) await engine.store({ space, content: `door ${at} `.repeat(5_000), tags: [] });
  await engine.close();
  const [, second, third] = readdirSync(join(dataDirectory, 'wal')).sort();
  for (const name of [second!, third!]) {
    const path = join(dataDirectory, 'wal', name);
    writeFileSync(path, readFileSync(path).fill(0, 150_000, 150_010));
  }

  engine = await open(2 ** 30);
  await expect
    .poll(() => errors, { timeout: 10_000 })
    .toEqual([second, third].map((name) => expect.stringContaining(name!)));
  expect(engine.warnings.texts()).toEqual([errors[1]]);
  expect(errors[1]).toMatch(/at byte \d+ of .*No memory is lost.*Do not delete log files/);
  expect(engine.spaceDirectory.totals.memories).toBe(20);
  await engine.close();

  engine = await open(0);
  await expect.poll(() => engine.warnings.texts(), { timeout: 10_000 }).toHaveLength(1);
  await engine.checkpoint();
  expect(engine.warnings.texts()).toEqual([]);
});
