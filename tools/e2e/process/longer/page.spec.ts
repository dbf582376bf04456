/** The page at `/` and `/docs` in a real browser: what loses no data if it fails. */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { ClusterProcesses, whenSettled } from '../../harness/cluster-processes.js';
import { freePorts } from '../../harness/free-ports.js';
import {
  click,
  focusOf,
  inBrowser,
  later,
  listed,
  see,
  telephone,
  usePages,
  violationsIn,
} from '../../harness/page-visits.js';
import { startServerProcess, type ServerProcess } from '../../harness/server-process.js';

const { directory, node, visit, visitSpace, clientOf, letRequestsFail } = usePages();

async function newNode(name: string, environment = {}): Promise<ServerProcess> {
  const server = await startServerProcess({ dataDirectory: join(directory, name), environment });
  onTestFinished(async () => void (await server.kill('SIGKILL')));
  return server;
}

const entryOf = (page: Page, space: string) => page.locator('.spaces button', { hasText: space }).textContent();

inBrowser('the list follows a new memory, and its count agrees through a correction and a pin', async () => {
  const page = await visit(node);
  await see(page, 'Nothing is stored here yet');
  await clientOf('default').remember('The moon landing', { whenMs: Date.parse('1969-07-21') });
  await later(page, 2);
  await see(page, 'The moon landing');
  await click(page, 'Pin');
  await see(page, 'Pinned.');
  await click(page, 'Correct');
  await page.getByLabel('What is right?').fill('The first moon landing');
  await click(page, 'Store the correction');
  await see(page, 'Corrected.');
  await clientOf('default').remember('The second one');
  for (const space of ['All', 'default']) {
    await click(page, new RegExp(`^${space}`));
    await expect.poll(() => listed(page)).toEqual(['The second one', 'The first moon landing']);
    await see(page, '2 memories, newest first');
    await expect.poll(() => entryOf(page, space)).toBe(`${space} 2`);
  }
});

inBrowser('no result stands under another space or search while its request is pending or has failed', async () => {
  letRequestsFail();
  await clientOf('one').remember('Of one');
  await clientOf('two').remember('Of two');
  const page = await visitSpace('one');
  const shown = () => page.locator('.hits > li, .summary').count();
  await see(page, 'Of one');
  await page.route(/\/api\/v1\/(memory|recall)/, () => {});
  await click(page, /^two/);
  await see(page, 'Loading…');
  expect(await shown()).toBe(0);
  await later(page, 11);
  await see(page, 'The node does not respond.');
  expect(await shown()).toBe(0);
  await page.unrouteAll();
  await see(page, 'Of two');
  await page.route('**/api/v1/recall', () => {});
  await page.getByRole('searchbox').fill('o');
  expect(await shown()).toBe(0);
});

inBrowser('every memory of a large space is reached from either end, and by each filter', async () => {
  const dayMs = 86_400_000;
  const client = clientOf('large');
  // Each begins a day of the browser's zone.
  const firstMs = Date.parse('2020-01-01T00:00:00+05:30');
  const drafts = Array.from({ length: 1_050 }, (_, at) => ({
    content: `No. ${at}`,
    whenMs: firstMs + at * dayMs,
    tags: at === 3 ? ['rare'] : [],
    metadata: { score: at, ...(at === 4 && { written_by: 'ada' }) },
  }));
  await client.rememberMany(drafts);
  await client.put('ada/city', 'Lisbon', { whenMs: 0 });
  const page = await visitSpace('large');
  const seen: string[] = [];
  for (let isLast = false; !isLast;) {
    await see(page, 'on this page');
    seen.push(...(await listed(page)));
    isLast = (await page.getByRole('button', { name: 'Next memories' }).count()) === 0;
    if (!isLast) await click(page, /Next memories/);
  }
  expect(seen).toEqual([...drafts.map(({ content }) => content).reverse(), 'Lisbon']);
  expect(await entryOf(page, 'large')).toBe('large ≤ 1,051');
  await click(page, /Previous memories/);
  await see(page, /^No. 49$/);
  await page.getByLabel('Order').selectOption('oldest');
  await see(page, 'Lisbon');
  expect((await listed(page)).slice(0, 2)).toEqual(['Lisbon', 'No. 0']);

  await click(page, 'Filters');
  for (const [fields, expected] of [
    [{ Tag: 'rare' }, ['No. 3']],
    [{ Key: 'ada/city' }, ['Lisbon']],
    [{ Author: 'ada' }, ['No. 4']],
    [{ From: '2020-01-02', Until: '2020-01-03' }, ['No. 1', 'No. 2']],
    [{ Metadata: 'score>=1048; score!=1049' }, ['No. 1048']],
  ] as const) {
    const form = page.getByRole('form', { name: 'Filters' });
    for (const name of ['Tag', 'Key', 'Author', 'From', 'Until', 'Metadata'])
      await form.getByLabel(name).fill(fields[name] ?? '');
    await click(page, 'Apply');
    await expect.poll(() => listed(page)).toEqual(expected);
    if (!('Tag' in fields)) expect(await page.getByRole('button', { name: /^(Delete|Forget all)/ }).count()).toBe(0);
  }
  await page.getByLabel('Metadata', { exact: true }).and(page.locator('input')).fill('score');
  await click(page, 'Apply');
  await page.getByRole('alert').getByText('score').first().waitFor();
});

inBrowser('on a telephone, the focus and the messages follow each action, and buttons are large', async () => {
  const space = 'long'.repeat(16);
  await clientOf(space).rememberMany(
    Array.from({ length: 30 }, (_, at) => ({ content: `Tea ${at}`, whenMs: at, tags: ['x'] })),
  );
  const page = await visitSpace(`${space}&q=tea`, { viewport: telephone });
  const focus = () => expect.poll(() => focusOf(page));
  await click(page, 'Show more');
  await see(page, '30 memories');
  const texts = await listed(page);
  await focus().toContain(texts[20]);

  const last = page.locator('.hits > li').last();
  for (const [open, close] of [
    ['Forget', 'Keep it'],
    ['Correct', 'Cancel'],
  ]) {
    await last.getByRole('button', { name: open }).click();
    await click(page, close);
    await focus().toBe(open);
  }
  await last.getByRole('button', { name: 'Forget' }).click();
  await click(page, 'Forget it');
  const message = await page.getByText('Forgotten.').boundingBox();
  expect(message.y > 0 && message.y + message.height < telephone.height).toBe(true);
  await focus().toContain(texts[28]);

  await click(page, 'Only the tag x');
  await focus().toBe('Results');
  expect(await page.getByText('Forgotten.').count()).toBe(0);
  await click(page, 'Add');
  await page.getByLabel('What happened?').fill('A draft');
  await click(page, 'Add', 'Add', 'Filters');
  expect(await page.getByLabel('What happened?').inputValue()).toBe('A draft');
  const small = `[...document.querySelectorAll('button, select, summary, a')]
    .filter(({ offsetWidth, offsetHeight }) => Math.min(offsetWidth, offsetHeight) < 44)
    .map(({ outerHTML }) => outerHTML)`;
  expect(await page.evaluate(small)).toEqual([]);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(telephone.width);
  await click(page, 'Cancel');
  await focus().toBe('Add');
});

inBrowser('a time is told by its distance within a week, and otherwise by its date', async () => {
  const page = await visitSpace('times');
  const nowMs = await page.evaluate<number>('Date.now()');
  // In the zone of the browser, the second is on the next day.
  for (const whenMs of [nowMs - 3 * 86_400_000, Date.parse('2020-12-31T20:00:00Z')])
    await clientOf('times').remember('Rain', { whenMs });
  await expect.poll(() => page.locator('time').allTextContents()).toEqual(['3 days ago', 'Jan 1, 2021']);
});

inBrowser('an address with wrong dates or a wrong order is answered in the words of the page', async () => {
  await clientOf('dates').remember('Rain');
  await see(await visitSpace('dates&from=2025-01-06&until=2025-01-05'), 'From is later than Until.');
  await see(await visitSpace('dates&from=soon'), /“soon” is not a date/);
  const page = await visitSpace('dates&order=up');
  await see(page, '1 memory, newest first');
  expect(await page.getByLabel('Order').locator('option:checked').allTextContents()).toEqual(['Newest first']);
});

inBrowser('on a telephone, the header is one line and a date fits its field', async () => {
  const page = await visit(node, { viewport: telephone });
  await click(page, 'Filters');
  const topOf = async (name: string) => (await page.getByRole('link', { name }).boundingBox()).y;
  expect(await topOf('API')).toBeCloseTo(await topOf('Cluster'), -1);
  expect((await page.getByLabel('Until').boundingBox()).width).toBeGreaterThan(160);
});

inBrowser('a blank text and a key with an accent are refused in plain words', async () => {
  letRequestsFail();
  const page = await visit(node);
  await click(page, 'Add');
  await page.getByLabel('What happened?').fill(' \n ');
  await click(page, 'Store in default');
  await see(page, 'The text is empty.');

  const keyed = await visit(await newNode('keyed', { ENGRAM_SERVER_AUTH_MODE: 'keys' }));
  await keyed.getByLabel('Key').fill('engram_café');
  await click(keyed, 'Go on');
  await see(keyed, 'This is not a key.');
  expect(await violationsIn(keyed)).toEqual([]);
});

inBrowser('the view of a cluster says what works, from before it forms until its own node is dead', async () => {
  letRequestsFail();
  const cluster = new ClusterProcesses(join(directory, 'cluster'));
  onTestFinished(() => cluster.close());
  const ports = await freePorts(3);
  const environment = {
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: `127.0.0.1:${ports[0]}`,
  };
  const start = (at: number) => cluster.start({ name: `node-${at}`, swimPort: ports[at], environment });
  const own = await start(0);
  const page = await visit(own, {}, '/#cluster');
  await see(page, 'node-0 belongs to no cluster yet');
  await see(page, 'waiting for 2 more of the 3 nodes');

  const others = await Promise.all([start(1), start(2)]);
  await whenSettled([own, ...others]);
  await see(page, 'Writes, gets and recalls work. They would go on after the loss of any one node.');
  const list = await visit(own);
  await click(list, 'Add');
  await list.getByLabel('What happened?').fill('Before the loss');
  await click(list, 'Store in default');
  await see(list, 'Stored in default.');

  await others[0].kill('SIGKILL');
  await see(page, 'Writes, gets and recalls work. After the loss of any one node, writes and gets would fail');
  expect(await violationsIn(page)).toEqual([]);
  await others[1].kill('SIGKILL');
  await click(list, 'Add');
  await list.getByLabel('What happened?').fill('Without a majority');
  await click(list, 'Store in default');
  const refusal = await list.getByRole('form').getByRole('alert').textContent();
  expect(refusal.includes('may have been done') && refusal.includes('Nothing was changed'), refusal).toBe(false);
  await see(page, 'node-0 waits for a majority');
  expect(await page.getByText('Takes the writes').count()).toBe(0);

  await Promise.all([start(1), start(2)]);
  await see(page, 'All 3 nodes are in service');
  await see(page, 'Writes, gets and recalls work.');
  await click(list, 'Store in default');
  await see(list, 'Stored in default.');
  await expect.poll(() => listed(list)).toEqual(['Without a majority', 'Before the loss']);
  await expect.poll(() => list.locator('.problem, .outdated').count()).toBe(0);

  await own.kill('SIGKILL');
  await see(page, 'The state is unknown');
  expect(await page.getByText('nodes are in service').count()).toBe(0);
});

/** Each operation, with a part of its response. */
for (const [subject, operations] of Object.entries({
  stores: { storeMemory: 'durability', storeBatch: 'stored', listMemories: 'Lisbon', mcp: 'remember' },
  recalls: { storeMemory: 'durability', recall: 'Lisbon', recallByQuery: 'Lisbon', recallStream: 'Lisbon' },
  'spaces and operators': { getSpace: 'default', forgetMatching: 'matched', createBackup: 'upgrade', purge: 'state' },
}))
  inBrowser(`the forms of /docs for ${subject} succeed on a new node as they are filled in`, async () => {
    const server = await newNode(subject, { ENGRAM_BACKUP_DIRECTORY: join(directory, `backups of ${subject}`) });
    const page = await visit(server, {}, '/docs');
    for (const [operation, part] of Object.entries(operations)) {
      const form = page.locator(`.opblock[id$="-${operation}"]`);
      await form.locator('.opblock-summary-control').click();
      await form.locator('.execute').click();
      const response = form.locator('.live-responses-table .response');
      expect(await response.textContent(), operation).toMatch(new RegExp(`^20\\d.*${part}`, 's'));
    }
  });

inBrowser('/docs has our name and a link back, and fits a telephone', async () => {
  const page = await visit(node, { viewport: telephone }, '/docs');
  await page.locator('.opblock[id$="-storeMemory"] .opblock-summary-control').click();
  await page.locator('.execute').waitFor();
  expect(await page.title()).toBe('API · Engram');
  expect(await page.locator('.topbar, img').count()).toBe(0);
  expect(await page.locator('meta[name="viewport"]').count()).toBe(1);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(telephone.width);
  await page.getByRole('link', { name: 'Memories', exact: true }).click();
  await page.getByRole('searchbox').waitFor();
});
