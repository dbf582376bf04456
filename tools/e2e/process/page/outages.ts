/** The page says when its node is gone, and recovers by itself. */
import type { Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { inBrowser, later, listed, see, violationsIn, type Pages } from '../../harness/page-visits.js';

export function testOutages({ node, visit, visitSpace, clientOf, letRequestsFail }: Pages): void {
  const warning = (page: Page) => page.getByRole('alert').getByText('The node does not respond.');
  const skipReason = process.platform === 'win32' ? 'Windows cannot pause a process' : undefined;

  inBrowser(
    'both views say that their node hangs or has stopped, mark what they show, and recover',
    async () => {
      letRequestsFail();
      onTestFinished(() => node.signal('SIGCONT'));
      await clientOf('outage').remember('The lamp is on');
      const list = await visitSpace('outage');
      const cluster = await visit(node, {}, '/#cluster');
      async function expectHealth() {
        await see(cluster, 'One node, which runs alone');
        await see(list, 'The lamp is on');
        for (const page of [list, cluster])
          await expect.poll(() => page.locator('.outdated, [role="alert"]').count()).toBe(0);
      }
      async function expectOutage() {
        for (const page of [list, cluster]) {
          await warning(page).waitFor();
          await see(page, 'Outdated');
        }
        await see(cluster, 'The state is unknown');
        expect(await cluster.getByText('One node, which runs alone').count()).toBe(0);
      }
      await expectHealth();

      node.signal('SIGSTOP');
      // The tabs share their clock. It passes the next pulse, and then the wait for its response.
      for (const seconds of [2, 3]) await later(list, seconds);
      await expectOutage();
      node.signal('SIGCONT');
      await later(list, 2);
      await expectHealth();

      await node.kill();
      await later(list, 2);
      await expectOutage();
      expect(await violationsIn(list)).toEqual([]);
      await list.getByRole('searchbox').fill('lamp');
      await list.keyboard.press('Enter');
      await expect.poll(() => listed(list)).toEqual([]);
      await later(list, 11);
      await node.start();
      await later(list, 2);
      await see(list, '1 memory, best first');
      await expectHealth();
    },
    skipReason,
  );

  inBrowser('the note that some memories could not be searched ends by itself', async () => {
    await clientOf('healing').remember('The lamp is on');
    const page = await visitSpace('healing');
    // A single node misses nothing, so its answer is changed on the way. `longer/page.spec.ts` has a real cluster.
    await page.route('**/api/v1/recall', async (route) => {
      const json = { ...(await (await route.fetch()).json()), partial: true, missing: [{ reason: 'b is away' }] };
      await route.fulfill({ json });
    });
    await page.getByRole('searchbox').fill('lamp');
    await see(page, 'Some memories could not be searched: b is away');
    await page.unrouteAll({ behavior: 'wait' });
    await later(page, 2);
    await page.getByText('could not be searched').waitFor({ state: 'detached' });
    expect(await listed(page)).toEqual(['The lamp is on']);
  });
}
