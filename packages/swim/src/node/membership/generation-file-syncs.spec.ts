import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { watchSyncs } from '../../../../../tools/testing/test-syncs.js';
import { GenerationFile } from './generation-file.js';

test('a generation is used only after its file and then its name are synced', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'swim-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const syncs = await watchSyncs(() =>
    readdirSync(directory).flatMap((name) => [name, readFileSync(join(directory, name), 'utf8')]),
  );
  await new GenerationFile(directory).next(7);
  expect(syncs).toEqual([
    ['file', ['swim-epoch.new', '7\n']],
    ['directory', ['swim-epoch', '7\n']],
  ]);
});
