/** The page behaves like a page, for everybody and in another browser. */
import { expect, onTestFinished } from 'vitest';
import { missingFirefox, startFirefox } from '../../harness/browser.js';
import { click, inBrowser, listed, see, telephone, violationsIn, type Pages } from '../../harness/page-visits.js';

export function testTours({ node, visit, visitSpace, clientOf }: Pages): void {
  inBrowser('the address has the view, the space, the search and the filters, and never a key', async () => {
    const client = clientOf('address');
    await client.remember('Tea & cake?', { tags: ['a&b=c#d'] });
    await client.remember('Tea alone');
    const page = await visit(node);
    const search = page.getByRole('searchbox');
    await click(page, /^address/);
    for (const text of ['tea', 'tea & more?']) {
      await search.fill(text);
      await page.waitForURL(({ hash }) => hash.endsWith(`${new URLSearchParams({ q: text })}`));
    }
    await click(page, 'Only the tag a&b=c#d');
    await see(page, '1 memory, best first');

    await page.reload();
    for (const each of [page, await visit(node, {}, `/${new URL(page.url()).hash}`)]) {
      await expect.poll(() => listed(each)).toEqual(['Tea & cake?']);
      expect(await each.getByRole('searchbox').inputValue()).toBe('tea & more?');
      await each.getByRole('button', { name: /^address/, pressed: true }).waitFor();
    }

    await page.getByRole('link', { name: 'Cluster' }).click();
    await see(page, 'One node');
    for (const summary of ['1 memory, best first', '2 memories, best first', '2 memories, newest first']) {
      await page.goBack();
      await see(page, summary);
    }
    expect(await search.inputValue()).toBe('');
    await page.goForward();
    await expect.poll(() => search.inputValue()).toBe('tea & more?');

    await page.goto(`${node.url}/#memories?space=address&key=engram_secret`);
    await page.waitForURL(`${node.url}/#memories?space=address`);
    expect(await page.evaluate('sessionStorage.length')).toBe(0);
  });

  inBrowser('axe finds no serious violation, by day on a desktop and by night on a telephone', async () => {
    const client = clientOf('axe');
    await client.remember('A cat', { id: 'cat' });
    const metadata = { 'engram.supersedes': 'cat', written_by: 'ada', engram_project: 'p', floor: 3 };
    await client.remember('A grey cat', { tags: ['pets'], metadata });
    for (const screen of [{}, { colorScheme: 'dark', viewport: telephone }] as const) {
      const page = await visitSpace('axe&q=cat&tag=pets', screen);
      const check = async (text: string) => {
        await see(page, text);
        expect(await violationsIn(page), text).toEqual([]);
      };
      await click(page, 'Filters', 'Add', 'Store in axe');
      await page.getByText('Earlier versions').click();
      await check('The text is empty');
      await click(page, 'Correct');
      await check('What is right?');
      await page.keyboard.press('Escape');
      await click(page, 'Forget');
      await check('1 other version');
      await page.keyboard.press('Escape');
      await page.getByRole('link', { name: 'Cluster' }).click();
      await check('One node');
      await page.close();
    }
  });

  inBrowser(
    'in Firefox, a memory is added, found, corrected, pinned and forgotten',
    async () => {
      const firefox = await startFirefox();
      onTestFinished(() => firefox.close());
      const page = (await firefox.pages())[0]!;
      const errors: unknown[] = [];
      page.on('pageerror', (error) => errors.push(error));
      page.setDefaultTimeout(60_000);
      const { keyboard } = page;
      const textOf = (element: string) => page.evaluate(`${element}.innerText`);
      const shows = (text: string) => expect.poll(() => textOf('document.body')).toContain(text);
      const press = (name: string) => page.locator(`xpath///*[self::button or self::a][. = "${name}"]`).click();

      await page.goto(`${node.url}/#memories?space=firefox`);
      await press('Add the first memory');
      await keyboard.type('A grey cat');
      await press('Store in firefox');
      await shows('Stored in firefox.');
      await keyboard.type('/cats');
      await shows('words in common');
      await page.reload();
      await shows('words in common');
      await press('Correct');
      await keyboard.press('End');
      await keyboard.type(' called Ash');
      await press('Store the correction');
      await shows('Corrected.');
      await press('Pin');
      await shows('Pinned.');
      expect(await textOf('document.activeElement')).toContain('A grey cat called Ash');

      await press('Forget');
      await shows('2 other versions');
      expect(await textOf('document.activeElement')).toBe('Keep it');
      await keyboard.press('Escape');
      await expect.poll(() => textOf('document.activeElement')).toBe('Forget');
      await press('Cluster');
      await shows('One node, which runs alone');
      await page.evaluate('history.back()');
      await press('Forget');
      await press('Forget it');
      await shows('No memory answers this.');
      expect((await clientOf('firefox').list()).memories).toEqual([]);
      expect(errors).toEqual([]);
    },
    missingFirefox,
  );
}
