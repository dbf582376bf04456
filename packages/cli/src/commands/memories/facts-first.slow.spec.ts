import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { httpNode } from '@engram/api/test/http-node';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

test('the table of a recall shows a fact before the imports that bury it, within the filters', async () => {
  const root = mkdtempSync(join(tmpdir(), 'engram-facts-'));
  const node = await httpNode();
  onTestFinished(() => node.close().then(() => rmSync(root, { recursive: true })));
  const url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  const engram = async (...argv: string[]) => (await run([...argv, '--url', url], { env: { HOME: root } })).out;
  const file = join(root, 'log.md');
  writeFileSync(file, Array.from({ length: 30 }, (_, step) => `- Deploy staging ${step}`).join('\n'));
  await engram('import', file);
  await engram('store', 'A deploy to staging needs the VPN of the office in Porto', '--when', '2020-01-01');
  const recall = (...flags: string[]) => engram('recall', 'deploy staging', '--limit', '1', ...flags);
  expect(await recall()).toContain('VPN');
  expect(await recall('--json')).not.toContain('VPN');
  expect(await recall('--where', `source=${file}`)).not.toContain('VPN');
});
