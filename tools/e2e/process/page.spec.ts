/** The page at `/` in a real browser. The tests in `page/` share its browser and its node, and `longer/page.spec.ts` has more. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { missingBrowser } from '../harness/browser.js';
import { click, complaints, focusOf, see, store, tabTo, usePages } from '../harness/page-visits.js';
import { engramCommand, nodeOfAgents, startServerProcess } from '../harness/server-process.js';
import { testKeepingData } from './page/keeping-data.js';
import { testOutages } from './page/outages.js';
import { testTours } from './page/tours.js';

const inBrowser = test.skipIf(missingBrowser !== undefined);
const pages = usePages();
const { directory, node: open, visit } = pages;

inBrowser(
  'the keyboard alone adds a memory, finds it, shows why, and forgets it',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const page = await visit(open);
    const { keyboard } = page;
    const reach = (name: string) => tabTo(page, name);
    await page.getByRole('searchbox').waitFor();
    await reach('Add');
    await keyboard.press('Enter');
    await page.getByLabel('What happened?').waitFor();
    await keyboard.type('Caroline adopted a grey cat called Ash');
    await keyboard.press('Control+Enter');
    await page.getByText('Stored in default.').waitFor();

    await page.evaluate('document.activeElement.blur()');
    await keyboard.press('/');
    await keyboard.type('which cats do we know');
    await page.getByText('words in common').waitFor();
    expect(await page.locator('mark').allTextContents()).toEqual(['cat']);

    await reach('Correct');
    await keyboard.press('Enter');
    await page.getByLabel('What is right?').fill('Caroline adopted a black cat called Ash');
    await keyboard.press('Control+Enter');
    await page.getByText('Corrected.').waitFor();
    expect(await page.locator('.hits > li').allTextContents()).toEqual([expect.stringContaining('a black cat')]);

    await reach('Forget');
    await keyboard.press('Enter');
    await page.getByText('1 other version').waitFor();
    await reach('Forget it');
    await keyboard.press('Enter');
    await page.getByText('Forgotten.').waitFor();
    await page.getByText('No memory answers this.').waitFor();
    await page.locator('.list:focus').waitFor();
    await page.close();
  },
);

inBrowser(
  'a memory that looks like markup is shown as text, and runs nothing',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const content = '<img src=x onerror="alert(1)"> </script><script>alert(2)</script> <b>bold</b>';
    await store(open, { content, tags: ['<i>tag</i>'], memory_space: 'markup' });
    const page = await visit(open);
    await page.getByText(content).waitFor();
    await page.getByRole('searchbox').fill('script bold');
    await page.getByText('words in common').waitFor();
    expect(await page.locator('.content').textContent()).toBe(content);
    expect(await page.locator('main img, main script, main b:not(.reason b), main i:not(.bar i)').count()).toBe(0);
    await page.close();
  },
);

inBrowser(
  'a long memory is shown around its match, even near its end',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const page = await visit(open);
    await page.getByRole('button', { name: 'Add', exact: true }).click();
    await page.getByLabel('What happened?').fill(`${'harbour '.repeat(40_000)}zeppelins ${'harbour '.repeat(200)}`);
    await page.getByRole('button', { name: 'Store' }).click();
    await page.getByText(/^Stored in /).waitFor();
    await page.getByRole('searchbox').fill('zeppelin');
    const content = page.locator('.content', { has: page.locator('mark') });
    expect(await content.textContent()).toMatch(/^…harbour .* zeppelins .*…Show all$/);
    expect(await page.locator('mark').allTextContents()).toEqual(['zeppelins']);
    await page.close();
  },
);

inBrowser(
  'a correction shows its author, and on request what it has replaced',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const id = 'monday';
    await store(open, { id, content: 'The meeting is on Monday', metadata: { written_by: 'ada' } });
    await store(open, {
      content: 'The meeting is on Friday',
      metadata: { written_by: 'bob', source: 'javascript:alert(1)', 'engram.supersedes': id },
    });
    const page = await visit(open);
    await page.getByText('by bob').waitFor();
    expect(await page.getByText('from javascript:alert(1)').evaluate((element) => element.tagName)).toBe('SPAN');
    expect(await page.getByText('on Monday').count()).toBe(0);
    await page.getByText('Earlier versions').click();
    await page.getByText('on Monday').waitFor();
    await page.getByText('by ada').waitFor();
    await page.close();
  },
);

inBrowser(
  'on a telephone, the keyboard selects a project, opens a note in its section, and pins and unpins it',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const of = (name: string) => ({ engram_project: `id-${name}`, engram_project_name: name });
    for (const [at, text] of ['Ask before a restart', 'Staging listens on 5433', 'Backups run nightly'].entries())
      await store(open, {
        id: `note.0123abcd.0123456789abcdef.${9 - at}`,
        content: `Runbook > Database: ${text}`,
        when: '2021-05-01T00:00:00Z',
        metadata: { ...of('billing'), headings: 'Runbook > Database', engram_position: at, source: 'runbook.md' },
      });
    // They fill the first page, so no hit names the other project.
    for (let at = 0; at < 21; at++) await store(open, { content: `Staging listens on ${at}`, metadata: of('mailer') });
    const page = await visit(open, { viewport: { width: 375, height: 740 } });
    const press = async (name: string) => (await tabTo(page, name), page.keyboard.press('Enter'));
    const hits = page.locator('.hits > li');
    await page.getByRole('option', { name: 'billing' }).waitFor({ state: 'attached' });
    await tabTo(page, 'Project');
    await page.keyboard.press('ArrowDown');
    await page.getByText('3 memories, newest first').waitFor();
    await page.getByRole('searchbox').fill('backups');
    await page.getByText('best first').waitFor();
    await press('Open in its section');
    await page.locator('.section [aria-current]', { hasText: 'Backups' }).waitFor();
    expect(await page.locator('.section .content').allTextContents()).toEqual([
      'Ask before a restart',
      'Staging listens on 5433',
      'Backups run nightly',
    ]);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(375);

    await page.getByRole('searchbox').focus();
    await press('Pin');
    await hits.and(page.locator(':focus')).getByRole('button', { name: 'Unpin' }).waitFor();
    expect(await hits.first().textContent()).toMatch(/Backups run nightly.*billing.*May 1, 2021.*runbook.md.*pinned/);
    await press('Unpin');
    await hits.and(page.locator(':focus')).getByRole('button', { name: 'Pin', exact: true }).waitFor();
    await press('Forget');
    await page.getByText('2 other versions').waitFor();
    await press('Forget it');
    await page.getByText('No memory answers this.').waitFor();
    await page.close();
  },
);

inBrowser(
  'a browser that is told to make markup of a text refuses',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const page = await visit(open);
    await expect(page.evaluate(`document.body.insertAdjacentHTML('beforeend', '<b>markup</b>')`)).rejects.toThrow(
      'TrustedHTML',
    );
    // The browser tells the console about it.
    expect(complaints.splice(0).join()).toContain('TrustedHTML');
    await page.close();
  },
);

inBrowser.each(['light', 'dark'] as const)(
  'the page fits a telephone, and its text can be read, when it is %s',
  async (colorScheme) => {
    await store(open, { content: `A ${'long'.repeat(60)} word`, tags: ['telephone'] });
    for (const path of ['/', '/#cluster']) {
      const page = await visit(open, { colorScheme, viewport: { width: 360, height: 740 } }, path);
      await page.getByText(path === '/' ? 'newest first' : 'One node, which runs alone').waitFor();
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
      const [text, ground] = await page.evaluate<number[]>(
        `['color', 'backgroundColor'].map((name) => Number(/\\d+/.exec(getComputedStyle(document.documentElement)[name])))`,
      );
      // Black on white is 255, and the other way round -255.
      expect((ground! - text!) * (colorScheme === 'light' ? 1 : -1)).toBeGreaterThan(180);
      await page.close();
    }
  },
);

inBrowser(
  'where keys are wanted, the page asks for one, shows what it may see, and forgets it with the tab',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const environment = { ENGRAM_SERVER_AUTH_MODE: 'keys' };
    const keyed = await startServerProcess({ dataDirectory: join(directory, 'keyed'), environment });
    onTestFinished(async () => void (await keyed.kill('SIGKILL')));
    await expect.poll(() => existsSync(join(directory, 'keyed/local-access.json'))).toBe(true);
    const access = JSON.parse(readFileSync(join(directory, 'keyed/local-access.json'), 'utf8')) as {
      readonly key: string;
    };
    async function newKey(name: string): Promise<string> {
      const response = await fetch(`${keyed.url}/api/v1/keys`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', authorization: `Bearer ${access.key}` },
        body: JSON.stringify({ name, roles: ['writer'], spaces: ['shop-*'] }),
      });
      return (await response.json()).key;
    }
    const key = await newKey('shop');
    await store(keyed, { content: 'The shop opens at nine', memory_space: 'shop-1' }, key);
    const page = await visit(keyed);
    await page.getByLabel('Key').fill('engram_wrong');
    await page.getByRole('button', { name: 'Go on' }).click();
    await page.getByText('It does not know the one that you gave.').waitFor();
    await page.getByLabel('Key').fill(key);
    await page.getByRole('button', { name: 'Go on' }).click();
    await page.getByText('The shop opens at nine').waitFor();
    expect(await focusOf(page)).toBe('Memories');
    await page.getByRole('button', { name: 'Add', exact: true }).click();
    await page.getByLabel('What happened?').fill('It closes at six');
    await page.getByRole('button', { name: 'Store in default' }).click();
    await page.getByRole('form').getByRole('alert').waitFor();
    await page.getByRole('form').getByLabel('Space').fill('shop-1');
    await page.getByRole('button', { name: 'Store in shop-1' }).click();
    await page.getByText('Stored in shop-1.').waitFor();
    expect(await page.evaluate('localStorage.length + document.cookie.length')).toBe(0);

    await store(keyed, { content: 'The rent is high', memory_space: 'office' }, access.key);
    await page.goto(`${keyed.url}/#memories?space=office`);
    await see(page, 'Nothing is stored here that your key may read');
    expect(await page.getByText('curl').count()).toBe(0);

    await store(keyed, { content: 'I like tea', memory_space: 'shop-2', tags: ['personal'] }, await newKey('owner'));
    await page.goto(`${keyed.url}/#memories?space=shop-2`);
    await see(page, 'I like tea');
    await click(page, 'Forget', 'Forget it');
    await see(page, /^This is a personal memory of another key/);
    await click(page, 'Keep it');

    await page.goto(`${keyed.url}/#cluster`);
    await page.getByText('monitor').first().waitFor();
    await page.close();
    // Browsers report refused requests.
    expect(complaints.splice(0).filter((complaint) => !/status of 40[134]/.test(complaint))).toEqual([]);
  },
);

inBrowser(
  'engram page shows the memories of agents to whoever has its address, and to nobody else',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const data = join(directory, 'agents');
    mkdirSync(data, { mode: 0o700 });
    const command = spawn(process.execPath, [...engramCommand('build'), 'page', '--data-dir', data]);
    onTestFinished(() => {
      command.kill('SIGKILL');
      process.kill(nodeOfAgents(data), 'SIGKILL');
    });
    const { origin: url, hash } = new URL(String(await once(command.stdout, 'data')));
    await store({ url }, { content: 'The lamp is tested on Mondays' }, hash.slice('#key='.length));
    expect((await fetch(`${url}/api/v1/spaces`)).status).toBe(401);

    const page = await visit({ url }, {}, `/${hash}`);
    await page.getByText('The lamp is tested on Mondays').waitFor();
    expect(page.url()).toBe(`${url}/#`);
    for (const name of ['Forget', 'Forget it']) await page.getByRole('button', { name, exact: true }).click();
    await page.getByText('Forgotten.').waitFor();
    await page.close();
    command.kill('SIGINT');
    expect(await once(command, 'exit')).toEqual(process.platform === 'win32' ? [null, 'SIGINT'] : [0, null]);
  },
);

inBrowser('every control works through engram page', { meta: { skipReason: missingBrowser } }, async () => {
  const data = join(directory, 'controls');
  mkdirSync(data, { mode: 0o700 });
  const command = spawn(process.execPath, [...engramCommand('build'), 'page', '--data-dir', data]);
  onTestFinished(() => {
    command.kill('SIGKILL');
    process.kill(nodeOfAgents(data), 'SIGKILL');
  });
  const { origin: url, hash } = new URL(String(await once(command.stdout, 'data')));
  const add = (memory: object) => store({ url }, memory, hash.slice('#key='.length));
  const page = await visit({ url }, {}, `/${hash}`);
  const see = (text: string) => page.getByText(text).first().waitFor();
  const click = async (...names: (string | RegExp)[]) => {
    for (const name of names) await page.getByRole('button', { name, exact: true }).first().click();
  };
  await see('Nothing is stored here yet');
  expect(await page.getByText('curl').count()).toBe(0);
  await click('Add the first memory', 'Cancel');

  for (let at = 0; at < 25; at++)
    await add({
      id: `note.0123abcd.0123456789abcdef.${at}`,
      content: at === 0 ? 'Backups run nightly' : `Step ${at}`,
      when: `${2000 + at}-01-01T00:00:00Z`,
      metadata: { engram_project: 'id-billing', engram_project_name: 'billing', engram_position: at },
    });
  await add({
    content: 'harbour '.repeat(500),
    tags: ['pinned'],
    metadata: { 'engram.expires_at': '2001-01-01T00:00:00Z' },
  });
  await page.reload();
  await see('Kept past its expiry');
  await click('Show all', 'Show more');
  await see('26 memories, newest first');
  await page.getByRole('combobox', { name: 'Project' }).selectOption('id-billing');
  await page.getByText('harbour').waitFor({ state: 'detached' });
  await page.getByRole('searchbox').fill('backups');
  await see('1 memory, best first');
  await page.getByText('Open in its section').click();
  await click('Read on');
  await see('Step 24');
  await click('Pin', 'Unpin');
  await page.getByRole('button', { name: 'Pin', exact: true }).waitFor();
  await click('Correct', 'Cancel', 'Correct');
  await page.getByLabel('What is right?').fill('Backups run hourly');
  await click('Store the correction');
  await see('Corrected.');
  await page.locator('.content', { hasText: 'hourly' }).waitFor();
  await page.getByText('Earlier versions').click();
  await see('nightly');
  await click('Forget', 'Keep it', 'Forget', 'Forget it');
  await see('Forgotten.');

  await page.getByRole('searchbox').fill('');
  await click('Add');
  await page.getByLabel('What happened?').fill('Invoices go out on Fridays');
  await page.getByLabel('Tags').fill('mail');
  await click('Store in default', 'Only the tag mail');
  await see('1 memory, newest first');
  await page.getByRole('combobox', { name: 'Project' }).selectOption('');
  await click('Only the project billing', 'Only pinned');
  await see('No memories.');
  await page.getByRole('combobox', { name: 'Project' }).selectOption('');
  await click(
    /Remove the filter Tag: pinned/,
    /^default/,
    'Only the tag mail',
    'Forget all with this tag',
    'Forget them',
  );
  await see('Forgot 1 memory.');
  await click('Delete this space', 'Cancel', 'Delete this space', 'Delete it');
  await see('Deleted default.');

  for (let at = 100; at <= 200; at++) await add({ content: 'tea', memory_space: `space-${at}` });
  await page.getByRole('link', { name: 'Cluster' }).click();
  await see('One node, which runs alone');
  await page.getByRole('link', { name: 'Memories' }).click();
  await click(/Next spaces/, /^space-200/, /Previous spaces/, /^space-100/);
  await page.close();
});

inBrowser(
  'a memory shows its key, is corrected and pinned under it, and a value that was put meanwhile stays',
  { meta: { skipReason: missingBrowser } },
  async () => {
    const put = (user: string, content: string) => store(open, { key: `<${user}>/city`, content, metadata: { user } });
    const get = async (user: string) => (await fetch(`${open.url}/api/v1/keyed-memory?key=<${user}>/city`)).json();
    for (const user of ['u1', 'u2']) await put(user, 'Lisbon');
    const page = await visit(open);
    const hitOf = (user: string) => page.locator('.hits > li', { hasText: `key <${user}>/city` });
    const button = (user: string, name: string) => hitOf(user).getByRole('button', { name, exact: true });
    async function correct(user: string) {
      await button(user, 'Correct').click();
      await page.getByLabel('What is right?').fill('Graz');
    }
    const answer = (name: string) => page.getByRole('dialog').getByRole('button', { name }).click();
    expect(await hitOf('u2').locator('.metadata dd').textContent()).toBe('u2');
    await correct('u1');
    await answer('Store the correction');
    await hitOf('u1').locator('.content', { hasText: 'Graz' }).waitFor();
    await button('u1', 'Pin').click();
    await button('u1', 'Unpin').waitFor();
    expect(await get('u1')).toMatchObject({ content: 'Graz', tags: ['pinned'], metadata: { user: 'u1' } });
    await button('u1', 'Forget').click();
    await answer('Forget it');
    await hitOf('u1').waitFor({ state: 'detached' });

    await correct('u2');
    await put('u2', 'Turin');
    await answer('Store the correction');
    await page.getByText('has changed, and now says “Turin”').waitFor();
    await answer('Cancel');
    await hitOf('u2').getByText('Turin').waitFor();
    await button('u2', 'Forget').click();
    await page.getByRole('button', { name: 'Forget it', disabled: false }).waitFor();
    await put('u2', 'Porto');
    await answer('Forget it');
    await page.getByText('was not forgotten').waitFor();
    expect(await get('u2')).toMatchObject({ content: 'Porto' });
    expect(complaints.splice(0).filter((complaint) => !complaint.includes('404'))).toEqual([]);
    await page.close();
  },
);

testKeepingData(pages);
testTours(pages);
testOutages(pages);
