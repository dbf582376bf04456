/** Visits to the page of a node. The tests of a file share one browser and one node. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EngramClient } from '@engram/client';
import axe from 'axe-core';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { missingBrowser, startBrowser } from './browser.js';
import { freePorts } from './free-ports.js';
import { startServerProcess, type ServerProcess } from './server-process.js';

type Node = Pick<ServerProcess, 'url'>;

export interface Screen {
  readonly colorScheme?: 'light' | 'dark';
  readonly viewport?: { readonly width: number; readonly height: number };
}

export const telephone = { width: 360, height: 740 };

/** What the page should never cause: messages on the console, and requests to others. */
export const complaints: string[] = [];

/** @param skipReason Why it cannot run although there is a browser. */
export function inBrowser(title: string, body: () => Promise<void>, skipReason?: string): void {
  const reason = missingBrowser ?? skipReason;
  test(title, (context) => (reason === undefined ? body() : context.skip(reason)));
}

export type Pages = ReturnType<typeof usePages>;

export function usePages() {
  const directory = mkdtempSync(join(tmpdir(), 'engram-page-'));
  let browser: Browser;
  let context: BrowserContext;
  let server: ServerProcess;
  let ports: { readonly http: number; readonly grpc: number };
  let mayFail = false;
  const start = async (): Promise<void> => {
    server = await startServerProcess({ dataDirectory: join(directory, 'open'), ports });
  };
  const node = {
    get url() {
      return server.url;
    },
    signal: (signal: NodeJS.Signals): void => void process.kill(server.pid, signal),
    kill: () => server.kill('SIGKILL'),
    /** After a kill, at the same address. */
    start,
  };

  beforeAll(async () => {
    if (missingBrowser !== undefined) return;
    const [http, grpc] = await freePorts(2);
    ports = { http: http!, grpc: grpc! };
    [browser] = await Promise.all([startBrowser(), start()]);
    // A zone in which a local time is not that of UTC.
    context = await browser.newContext({ timezoneId: 'Asia/Kolkata' });
    context.setDefaultTimeout(60_000);
    // It runs like the real one, and `later` moves it on.
    await context.clock.install();
    // A window costs far more CPU than a tab. This tab keeps the window open between the tests.
    await context.newPage();
  });
  afterEach(async () => {
    for (const page of context?.pages().slice(1) ?? []) await page.close();
    const unexpected = complaints.splice(0).filter((text) => !(mayFail && text.startsWith('Failed to load resource')));
    mayFail = false;
    expect(unexpected).toEqual([]);
  });
  afterAll(async () => {
    await browser?.close();
    await server?.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true });
  });

  async function visit({ url }: Node, { colorScheme, viewport }: Screen = {}, path = '/'): Promise<Page> {
    const page = await context.newPage();
    if (colorScheme) await page.emulateMedia({ colorScheme });
    if (viewport) await page.setViewportSize(viewport);
    page.on('console', (message) => complaints.push(message.text()));
    page.on('pageerror', (error) => complaints.push(error.message));
    page.on('dialog', (dialog) => (complaints.push(`dialog: ${dialog.message()}`), void dialog.dismiss()));
    page.on('request', (request) => {
      if (!request.url().startsWith(`${url}/`) && !request.url().startsWith('data:')) complaints.push(request.url());
    });
    await page.goto(url + path);
    return page;
  }

  return {
    directory,
    node,
    visit,
    clientOf: (space: string) => new EngramClient({ url: node.url, space }),
    visitSpace: (space: string, screen?: Screen) => visit(node, screen, `/#memories?space=${space}`),
    /** Browsers report each failed request on the console. */
    letRequestsFail: (): void => void (mayFail = true),
  };
}

export async function store({ url }: Node, memory: object, key?: string): Promise<void> {
  const headers = { 'content-type': 'application/json', ...(key !== undefined && { authorization: `Bearer ${key}` }) };
  const { status } = await fetch(`${url}/api/v1/memory`, { method: 'POST', headers, body: JSON.stringify(memory) });
  expect(status).toBe(201);
}

export async function click(page: Page, ...names: readonly (string | RegExp)[]): Promise<void> {
  for (const name of names) await page.getByRole('button', { name, exact: true }).first().click();
}

export const see = (page: Page, text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();

export const listed = (page: Page): Promise<string[]> => page.locator('.hits > li > .content').allTextContents();

/** Lets the time of the page pass at once. */
export const later = (page: Page, seconds: number): Promise<void> => page.clock.fastForward(seconds * 1_000);

/** The label or the text of what has the focus. */
export function focusOf(page: Page): Promise<string | null> {
  return page.evaluate(`document.activeElement.getAttribute('aria-label') ?? document.activeElement.textContent`);
}

export async function tabTo(page: Page, name: string): Promise<void> {
  for (let steps = 0; (await focusOf(page)) !== name; steps++) {
    if (steps > 40) throw new Error(`the tab key does not lead to ${name}`);
    await page.keyboard.press('Tab');
  }
}

/** What axe finds serious or critical. */
export async function violationsIn(page: Page): Promise<string[]> {
  if (!(await page.evaluate(`'axe' in window`))) await page.evaluate(`${axe.source}; undefined`);
  const { violations } = await page.evaluate<axe.AxeResults>(
    `axe.run({ resultTypes: ['violations'], preload: false })`,
  );
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`));
}
