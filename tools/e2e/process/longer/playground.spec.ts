/**
 * `npm run cluster` as a newcomer plays with it: nodes are stopped, cut off and healed in a real browser, while it writes. With
 * `PICTURES=1`, this also takes the pictures of docs/memories.md.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { EngramClient } from '@engram/client';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { missingBrowser, startBrowser } from '../../harness/browser.js';
import { endWithThisProcess } from '../../harness/end-with-this-process.js';
import { freePortRow } from '../../harness/free-ports.js';
import type { Count } from '../../../playground/writer.js';
import { fromSource } from '../../harness/server-process.js';

const root = resolve(import.meta.dirname, '../../../..');
const directory = mkdtempSync(join(tmpdir(), 'engram-playground-'));
let playground: ChildProcess;
let browser: Browser;
let address: string;
let page: Page;

beforeAll(async () => {
  if (missingBrowser !== undefined) return;
  const port = await freePortRow(301);
  const source = [fromSource, join(root, 'tools/playground/main.ts')];
  playground = spawn(process.execPath, [...source, '--port', `${port}`, '--data-dir', directory], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  endWithThisProcess(playground);
  let output = '';
  address = await new Promise((settle, fail) => {
    playground.stdout!.on('data', (text: Buffer) => {
      output += text.toString();
      const printed = /^ +(http:\S+#playground=\w+)$/m.exec(output)?.[1];
      if (printed !== undefined) settle(printed);
    });
    playground.once('exit', () => fail(new Error(`the playground has ended:\n${output}`)));
  });
  expect(output.slice(0, output.indexOf(address)).split('\n').length).toBeLessThan(15);
  browser = await startBrowser();
  page = await browser.newPage({ viewport: { width: 1120, height: 800 } });
  page.setDefaultTimeout(120_000);
});
afterAll(async () => {
  await browser?.close();
  if (playground?.exitCode === null) {
    playground.kill('SIGTERM');
    await once(playground, 'exit');
  }
  rmSync(directory, { recursive: true, force: true });
});

async function picture(name: string): Promise<void> {
  if (process.env['PICTURES'] === undefined) return;
  // Rings and bars move for a moment.
  await page.evaluate('Promise.all(document.getAnimations().map(({ finished }) => finished))');
  await page.screenshot({ path: join(root, `docs/pictures/${name}.png`) });
}

const press = (name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click();
const figure = async (name: string): Promise<number> => {
  const text = await page
    .locator('.counter div', { has: page.getByText(name, { exact: true }) })
    .locator('dd')
    .textContent();
  // A dash, before anything was read back.
  return Number(text?.replace(/[,–]/g, ''));
};
const moreWritten = async (): Promise<void> => {
  const before = await figure('written');
  await expect.poll(() => figure('written'), { timeout: 120_000 }).toBeGreaterThan(before + 5);
};

/** Of the acknowledged memories: how many the last reading did not find, and how many came after it. */
async function readAgain(): Promise<{ readonly missing: number; readonly unread: number }> {
  const token = new URL(address).hash.replace('#playground=', '');
  const response = await fetch(`${new URL(address).origin}/playground`, { headers: { 'x-playground-token': token } });
  const { count } = (await response.json()) as { readonly count: Count };
  return { missing: count.check!.written - count.check!.found, unread: count.written - count.check!.written };
}

test.skipIf(missingBrowser !== undefined)(
  'what was acknowledged while nodes were stopped, cut off, paused and healed is found again',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const memory = new EngramClient({ url: new URL(address).origin, timeoutMs: 60_000 });
    expect(await memory.rememberMany(samples())).toMatchObject({ stored: samples().length });
    await page.goto(new URL(address).origin);
    await page.getByRole('searchbox').fill('which cats do we know?');
    await page.getByText('words in common').first().waitFor();
    await picture('search');

    await page.goto(address);
    await page.getByText('All 3 nodes are in service').waitFor();
    expect(page.url()).not.toContain('playground');
    await press('Write memories');
    await moreWritten();
    await press('Stop node-3');
    await page.getByText('2 of 3 nodes are in service').waitFor();
    await page
      .getByText(/took over .* from node-3/)
      .first()
      .waitFor();
    await moreWritten();
    await picture('broken');

    await press('Cut off node-2');
    await page.getByText('node-1 waits for a majority').waitFor();
    await press('Stop node-1');
    await page.getByText('Node-1 is the last that runs.').waitFor();
    await press('Heal node-2');
    await press('Heal node-3');
    await page.getByText('All 3 nodes are in service').waitFor();
    await moreWritten();

    // The page has talked to this node so far.
    await press('Pause node-1');
    await page.getByText('As node-2 sees it.').waitFor();
    await page.getByText('2 of 3 nodes are in service').waitFor();
    await moreWritten();
    await press('Heal node-1');
    await page.getByText('Each memory is on 3 disks.').waitFor();
    await page.getByRole('button', { name: 'Stop node-3', exact: true }).waitFor();
    await press('Stop writing');
    await expect.poll(readAgain, { timeout: 120_000 }).toEqual({ missing: 0, unread: 0 });
    expect(await figure('missing')).toBe(0);
    await picture('healed');
  },
);

test.skipIf(missingBrowser !== undefined)(
  'nobody without the printed address can break a node',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const { origin } = new URL(address);
    const stop = (headers: Record<string, string>) =>
      fetch(`${origin}/playground/nodes/node-1/stop`, { method: 'POST', headers }).then(({ status }) => status);
    expect(await stop({})).toBe(403);
    expect(await stop({ 'x-playground-token': '0'.repeat(32) })).toBe(403);
  },
);

/** Memories of a family, a help desk and an agent that writes code. */
function samples() {
  const dayMs = 86_400_000;
  const sample = (space: string, daysAgo: number, content: string, ...tags: string[]) => ({
    space,
    content,
    tags,
    whenMs: Date.now() - daysAgo * dayMs,
  });
  return [
    sample(
      'family',
      41,
      'Caroline adopted a grey cat called Ash. He hides under the stairs when the doorbell rings.',
      'pets',
    ),
    sample(
      'family',
      40.98,
      'The vet said Ash needs eye drops twice a day until the end of the month.',
      'pets',
      'health',
    ),
    sample('family', 12, 'Tom starts swimming lessons on Tuesday at four. The blue bag has his things.', 'tom'),
    sample('family', 3, 'Grandmother’s cats are called Mouse and Captain. Neither of them likes Ash.', 'pets'),
    sample('family', 1, 'We decided against Lisbon. The ferry to Bergen leaves on 4 July at nine.', 'travel'),
    sample('support', 9, 'Customer 4411 prefers answers in French, and is called before a delivery.', 'customer-4411'),
    sample('support', 2, 'Refunds above 200 € need a second signature since the audit in March.', 'refunds'),
    sample('support', 0.2, 'The label printer in hall 2 stops when its driver is older than 3.1.', 'printers'),
    sample(
      'coding-agent',
      6,
      'Tests of the billing service need TZ=UTC, or invoices at the end of a month fail.',
      'tests',
    ),
    sample('coding-agent', 0.1, 'The user wants small commits, and no abbreviations in names.', 'style'),
  ];
}
