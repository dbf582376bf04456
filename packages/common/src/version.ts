import { readFileSync } from 'node:fs';

/** All packages have one version. It is read from this package's manifest, or in the bundle from that of the server. */
export const version: string = (
  JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }
).version;

/** Compares the three numbers. False for a text without them. */
export function isOlder(one: string, other: string): boolean {
  const [a, b] = [one, other].map((text) => /^\d+\.\d+\.\d+/.exec(text)?.[0]);
  return a !== undefined && b !== undefined && a.localeCompare(b, 'en', { numeric: true }) < 0;
}
