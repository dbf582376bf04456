import { readFileSync } from 'node:fs';

/** The version in the manifest of the package, which is one folder above both `src/` and `dist/`. */
export const version: string = (
  JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }
).version;
