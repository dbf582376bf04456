import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { historyOf, lostInCut, record } from '../durability/power-cuts/drill.js';
import { missingStrace } from '../harness/failing-sync.js';

test('a power cut loses no acknowledged write in a new directory, a change of segment or a checkpoint', async ({
  skip,
}) => {
  const missing = await missingStrace();
  skip(missing !== undefined, missing);
  const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'engram-power-cuts-')));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  const [recording, random] = [await record('one', scratch), Random.fromSeed(1)];
  const history = await historyOf(recording);
  const [first] = history.acknowledged;

  expect(await lostInCut(history, first.at, 0, random)).toEqual([]);
  for (const step of [/^rename wal\/N/, /^rename checkpoints/, /^rename inventory/, /^unlink wal\/N/]) {
    const [name, moments] = [...history.steps].find(([each]) => step.test(each));
    expect(await lostInCut(history, moments.at(-1), 0.5, random), name).toEqual([]);
  }

  const withoutNames = await historyOf(recording, /machine-0$/);
  expect(await lostInCut(withoutNames, first.at, 0, random)).toEqual([first.key]);
});
