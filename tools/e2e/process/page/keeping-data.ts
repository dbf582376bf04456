/** The page loses and misplaces nothing. */
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { click, focusOf, inBrowser, later, listed, see, type Pages } from '../../harness/page-visits.js';

export function testKeepingData({ node, visit, visitSpace, clientOf, letRequestsFail }: Pages): void {
  const stores = `**/api/v1/memory`;
  const textsIn = async (space: string) => (await clientOf(space).list()).memories.map(({ content }) => content);
  const present = async (space: string) => (await clientOf(space).recall({ afterMs: 0 })).memories[0]!.memory;
  const field = (page: Page, name: string) => page.getByRole('form', { name: /^(Add|Correction)/ }).getByLabel(name);

  inBrowser('a draft keeps its space through a refresh, a refusal, and a look at something else', async () => {
    letRequestsFail();
    const page = await visit(node);
    await click(page, 'Add');
    await field(page, 'What happened?').fill('My salary is secret');
    await field(page, 'Space').fill('private');
    await field(page, 'Tags').fill('x'.repeat(300));
    await clientOf('newcomer').remember('Hello');
    await later(page, 11);
    await click(page, /^newcomer/, 'Store in private');
    await page.getByRole('form').getByRole('alert').waitFor();
    await click(page, 'Add');
    for (const name of ['Cluster', 'Memories']) await page.getByRole('link', { name }).click();
    await click(page, 'Add');
    await field(page, 'Tags').fill('money');
    await page.keyboard.press('Enter');
    await see(page, 'Stored in private.');
    expect(await textsIn('private')).toEqual(['My salary is secret']);
    // The next draft begins in the chosen space.
    await click(page, 'Add');
    expect(await field(page, 'Space').inputValue()).toBe('newcomer');
  });

  inBrowser('a held Enter forgets nothing, and Escape closes each question', async () => {
    await clientOf('held').remember('Keep me', { tags: ['dear'] });
    const page = await visitSpace('held');
    const { keyboard } = page;
    for (const [question, no, yes] of [
      ['Forget', 'Keep it', 'Forget it'],
      ['Delete this space', 'Cancel', 'Delete it'],
      ['Forget all with this tag', 'Cancel', 'Forget them'],
    ] as const) {
      if (question.includes('tag')) await click(page, 'Only the tag dear');
      await page.getByRole('button', { name: question, exact: true }).press('Enter');
      await page.getByRole('button', { name: yes, disabled: false }).waitFor();
      expect(await focusOf(page)).toBe(no);
      await keyboard.press('Escape');
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      expect(await focusOf(page)).toBe(question);
      for (let repeats = 0; repeats < 6; repeats++) await keyboard.down('Enter');
      await keyboard.up('Enter');
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    }
    expect(await textsIn('held')).toEqual(['Keep me']);
  });

  inBrowser('a corrected memory is forgotten with the earlier versions that the question shows', async () => {
    const client = clientOf('versions');
    await client.remember('The code is 1111', { id: 'bystander', whenMs: 1_000 });
    await client.remember('The code is 1111', { id: 'first' });
    await client.remember('The code is 2222', { id: 'second', metadata: { 'engram.supersedes': 'first' } });
    await client.remember('The code is 3333', { id: 'third', metadata: { 'engram.supersedes': 'second' } });
    const page = await visitSpace('versions');
    await page.locator('li', { hasText: '3333' }).getByRole('button', { name: 'Forget' }).click();
    await see(page, '2 other versions');
    const quoted = await page.locator('blockquote').allTextContents();
    expect(quoted).toEqual(['The code is 3333', 'The code is 2222', 'The code is 1111']);
    await click(page, 'Forget it');
    await see(page, 'Forgotten.');

    await client.remember('The safe is red', { id: 'red' });
    await client.remember('The safe is blue', { tags: ['safe'], metadata: { 'engram.supersedes': 'red' } });
    await later(page, 2);
    await click(page, 'Only the tag safe', 'Forget all with this tag');
    await see(page, 'This takes 1 memory of versions, and 1 earlier version without the tag.');
    await click(page, 'Forget them');
    await see(page, 'Forgot 1 memory.');
    expect((await client.list()).memories).toMatchObject([{ id: 'bystander' }]);
  });

  inBrowser('a correction keeps what the user does not change, and says what it cannot keep', async () => {
    const client = clientOf('facts');
    const metadata = { source: 'diary.md', floor: 3, 'engram.expires_at': '2200-01-01T10:20:30.456Z' };
    const kept = { whenMs: Date.parse('2020-05-06T07:08:09.123Z'), confidence: 0.25, tags: ['home', 'a, b'] };
    const embedding = [1, 0];
    await client.remember('Ada lives in Porto', { ...kept, embedding, metadata: { ...metadata, written_by: 'bo' } });
    const byVector = async () => (await client.recall({ embedding })).memories.filter(({ context }) => !context);
    const page = await visitSpace('facts');
    const store = async () => {
      await click(page, 'Store the correction');
      await see(page, 'Corrected.');
    };

    await click(page, 'Correct');
    await see(page, 'It keeps the tag “a, b”');
    await field(page, 'Tags').fill('city');
    await store();
    const retagged = { ...kept, tags: ['city', 'a, b'] };
    expect(await byVector()).toMatchObject([{ memory: { ...retagged, metadata: { ...metadata, written_by: 'bo' } } }]);

    await click(page, 'Correct');
    await field(page, 'What is right?').fill('Ada lives in Lisbon');
    await see(page, 'does not keep the author, bo');
    await field(page, 'Keep the vector').check();
    await store();
    expect(await byVector()).toMatchObject([{ memory: { ...retagged, content: 'Ada lives in Lisbon', metadata } }]);
    expect((await present('facts')).metadata).not.toHaveProperty('written_by');

    await click(page, 'Correct');
    const typed = { 'What is right?': 'Ada lives in Graz', Date: '2021-01-01T05:30', Expires: '', Source: '' };
    for (const [name, text] of Object.entries({ ...typed, Confidence: '1' })) await field(page, name).fill(text);
    await see(page, 'Its vector is of the old text');
    await store();
    const last = await present('facts');
    expect(last).toMatchObject({ whenMs: Date.parse('2021-01-01T00:00:00Z'), confidence: 1, metadata: { floor: 3 } });
    expect(Object.keys(last.metadata!).filter((name) => name in metadata)).toEqual(['floor']);
    expect(await byVector()).toEqual([]);
  });

  inBrowser('a correction of what has changed or gone meanwhile is refused, and keeps its text', async () => {
    letRequestsFail();
    const client = clientOf('stale');
    await client.remember('The gate is open', { id: 'gate' });
    const page = await visitSpace('stale');
    await click(page, 'Correct');
    await field(page, 'What is right?').fill('The gate is blue');
    await client.remember('The gate is red', { id: 'red', metadata: { 'engram.supersedes': 'gate' } });
    await later(page, 2);
    await expect.poll(() => listed(page)).toEqual(['The gate is red']);
    await click(page, 'Store the correction');
    await see(page, 'This memory has changed, and now says “The gate is red”.');
    expect(await textsIn('stale')).toEqual(['The gate is open', 'The gate is red']);

    for (const id of ['gate', 'red']) await client.forget(id);
    await click(page, 'Store the correction');
    await see(page, 'This memory has been forgotten.');
    expect(await field(page, 'What is right?').inputValue()).toBe('The gate is blue');
    expect(await textsIn('stale')).toEqual([]);
    await click(page, 'Cancel');
    await expect.poll(() => focusOf(page)).toBe('Results');
  });

  inBrowser('a typed correction outlasts Escape, stays with its memory, and ends with Cancel', async () => {
    for (const text of ['Rye', 'Oats']) await clientOf('escape').remember(text);
    const page = await visitSpace('escape');
    const text = field(page, 'What is right?');
    const open = async (memory: string) => {
      await page.locator('li', { hasText: memory }).getByRole('button', { name: 'Correct' }).click();
      return text.inputValue();
    };
    await open('Rye');
    await text.fill('Barley');
    await page.keyboard.press('Escape');
    expect(await open('Oats')).toBe('Oats');
    await page.keyboard.press('Escape');
    expect(await open('Rye')).toBe('Barley');
    await see(page, 'the changes that you typed before');
    await click(page, 'Cancel');
    expect(await open('Rye')).toBe('Rye');
  });

  inBrowser('a form stores once, if it is sent twice or its responses are lost', async () => {
    letRequestsFail();
    const page = await visitSpace('once');
    const add = async (text: string) => {
      await click(page, 'Add');
      await field(page, 'What happened?').fill(text);
    };
    const sendInVain = async (button: string) => {
      await page.route(stores, async (route) => (await route.fetch(), route.abort()));
      await Promise.all([
        page.waitForEvent('requestfailed', (sent) => sent.url().endsWith('/memory')),
        click(page, button),
      ]);
      await later(page, 11);
      await see(page, 'It may have been done all the same.');
      await page.unrouteAll({ behavior: 'wait' });
    };

    await add('twice');
    await page.evaluate('for (const _ of [1, 2]) document.activeElement.form.requestSubmit()');
    await see(page, 'Stored in once.');

    await add('lost');
    await sendInVain('Store in once');
    await click(page, 'Store in once');
    await see(page, 'Stored in once.');

    await add('moved');
    await sendInVain('Store in once');
    await field(page, 'Space').fill('elsewhere');
    await click(page, 'Store in elsewhere');
    await see(page, 'Your earlier attempt was stored in once: “moved”.');
    await click(page, 'Cancel');

    await page.locator('li', { hasText: 'twice' }).getByRole('button', { name: 'Correct' }).click();
    await field(page, 'What is right?').fill('corrected');
    await sendInVain('Store the correction');
    await click(page, 'Store the correction');
    await see(page, 'Corrected.');
    expect((await textsIn('once')).sort()).toEqual(['corrected', 'lost', 'moved', 'twice']);
    expect(await textsIn('elsewhere')).toEqual([]);
  });
}
