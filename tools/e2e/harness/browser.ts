/** Real browsers, if this machine has them. */
import { existsSync } from 'node:fs';
import { chromium, type Browser } from 'playwright-core';
import type { Browser as Firefox } from 'puppeteer-core';

const path = [process.env['CHROMIUM'], '/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'].find(
  (file) => file !== undefined && existsSync(file),
);

/** Why there is no browser. Undefined if there is one. */
export const missingBrowser =
  path === undefined
    ? 'Chromium is not installed; install the package `chromium`, or name the program in the variable CHROMIUM'
    : undefined;

export function startBrowser(): Promise<Browser> {
  // As root, Chromium starts only without its sandbox. It opens nothing but pages of this machine here.
  const args = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  return chromium.launch({ executablePath: path!, args });
}

const firefoxPath = ['/usr/bin/firefox-esr', '/usr/bin/firefox'].find(existsSync);

export const missingFirefox =
  firefoxPath === undefined ? 'Firefox is not installed; install the package `firefox-esr`' : undefined;

/** Playwright needs a build of its own, or commands that Debian's lacks. Puppeteer drives any by WebDriver BiDi. */
export async function startFirefox(): Promise<Firefox> {
  const { launch } = await import('puppeteer-core');
  return launch({ browser: 'firefox', executablePath: firefoxPath!, timeout: 120_000 });
}
