/** What the built release a24d4638 has imported, imported again by today's build. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { killNodeOfAgents } from '../../harness/server-process.js';
import { buildRelease } from '../../releases/build-release.js';
import { root } from '../../releases/releases.js';

test('its notes and chats sync without duplicates, and what was forgotten stays away', async () => {
  const home = mkdtempSync(join(tmpdir(), 'engram-imports-'));
  onTestFinished(async () => {
    await killNodeOfAgents(join(home, 'data'));
    rmSync(home, { recursive: true, maxRetries: 5 });
  });
  const options = { cwd: home, env: { PATH: process.env['PATH'], HOME: home } };
  const commandOf =
    (checkout: string) =>
    async (...argv: string[]) => {
      const line = [join(checkout, 'apps/server/bin/engram.js'), ...argv, '--data-dir', join(home, 'data')];
      return (await promisify(execFile)(process.execPath, line, options)).stdout;
    };
  const [released, today] = [commandOf(buildRelease('a24d4638')), commandOf(root)];
  const memoriesIn = (lines: string) => lines.match(/^\{.*"content".*/gm)!.map((line) => JSON.parse(line));
  mkdirSync(join(home, 'notes/billing'), { recursive: true });
  writeFileSync(join(home, 'notes/billing/runbook.md'), '- Drain first\n- A private note');
  writeFileSync(join(home, 'notes/README.md'), 'Open at nine');
  const messages = [
    ['user', '<command-name>/fix</command-name><command-args>the export</command-args>'],
    ['assistant', 'Let me look.'],
    ['assistant', 'An index was missing.'],
    ['user', 'A private request'],
    ['assistant', 'Done.'],
    ['user', 'Thanks'],
  ];
  const records = messages.map(([type, content], at) => ({
    parentUuid: null,
    uuid: `u${at}`,
    type,
    message: { content },
  }));
  writeFileSync(join(home, 'chat.jsonl'), records.map((record) => JSON.stringify(record)).join('\n'));
  for (const path of ['notes', 'chat.jsonl']) await released('import', path);
  for (const { id, content } of memoriesIn(await released('export')))
    if (content.includes('private')) await released('forget', id);

  for (const counts of [/ [12] stored,/, / 0 stored,/]) {
    expect(await today('import', 'notes', '--sync')).toMatch(counts);
    expect(await today('import', 'chat.jsonl')).toMatch(counts);
  }
  const texts = memoriesIn(await today('export')).map(({ content }) => content);
  expect(texts.sort()).toEqual([
    'Assistant: Done.',
    'Open at nine',
    'User: /fix the export\n\nAssistant: An index was missing.',
    'User: Thanks',
    'billing > runbook: Drain first',
  ]);
});
