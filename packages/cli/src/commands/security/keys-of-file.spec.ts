import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { watchSyncs } from '../../../../../tools/testing/test-syncs.js';
import { addKey } from './keys-of-file.js';

test('the name of a key file is durable before its new key is reported', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-keys-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'keys');
  const syncs = await watchSyncs(() => existsSync(file));
  await addKey(file);
  expect(syncs.at(-1)).toEqual(['directory', true]);
});
