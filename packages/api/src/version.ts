import { readFileSync } from 'node:fs';

/** All packages have one version. It is read from this package's manifest, or in the bundle from that of the server. */
export const version: string = (
  JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }
).version;
