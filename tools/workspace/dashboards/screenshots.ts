import { resolve } from 'node:path';
import { missingBrowser, startBrowser } from '../../e2e/harness/browser.js';
import type { Dashboard } from './grafana.js';

const pictures = resolve(import.meta.dirname, '../../../docs/pictures');

/**
 * Opens each dashboard in a Grafana that has them, and writes the last ten minutes of the cluster overview to `docs/pictures`.
 *
 * @returns Whether every panel is there and has data.
 */
export async function takeScreenshots(grafana: string, dashboards: readonly Dashboard[]): Promise<boolean> {
  if (missingBrowser !== undefined) throw new Error(missingBrowser);
  const browser = await startBrowser();
  let isComplete = true;
  try {
    // Grafana draws only what is in view, so the window is higher than any dashboard.
    const page = await browser.newPage({ viewport: { width: 1_600, height: 3_200 } });
    const data = { user: 'admin', password: process.env['GRAFANA_PASSWORD'] ?? 'admin' };
    const login = await page.request.post(`${grafana}/login`, { data });
    if (!login.ok()) throw new Error(`Grafana refuses the login with ${login.status()}. Set GRAFANA_PASSWORD.`);
    for (const { uid, title, rows } of dashboards) {
      await page.goto(`${grafana}/d/${uid}?from=now-10m&to=now&theme=light`);
      const grid = page.locator('.react-grid-layout');
      await grid.waitFor();
      await page.waitForLoadState('networkidle');
      await page.waitForTimeout(5_000);
      const shown = await grid.locator('.react-grid-item').allInnerTexts();
      const panels = rows.flatMap((row) => row.panels);
      const empty = panels.filter(
        (panel) => !shown.some((text) => text.includes(panel.title) && !/No data/i.test(text)),
      );
      for (const panel of empty) console.error(`no data: ${title}, ${panel.title}`);
      isComplete &&= empty.length === 0;
      if (uid === 'engram-cluster') await grid.screenshot({ path: resolve(pictures, `${uid}.png`) });
      console.log(`${title}: ${panels.length - empty.length} panels have data`);
    }
  } finally {
    await browser.close();
  }
  return isComplete;
}
