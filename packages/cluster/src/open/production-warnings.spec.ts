import { expect, test } from 'vitest';
import { productionWarnings } from './production-warnings.js';

test.each([
  [{}, '/srv/builder/.engram', ['neither peers nor a directory']],
  [{ key: 'k', directory: 'data' }, '/srv/data', ['a key but no peers']],
  [{ key: '', directory: 'data' }, '/srv/dist/data', []],
  [{}, '/srv/.next/standalone/.engram', ['neither peers', 'inside .next']],
  [{ key: 'k' }, 'C:\\shop\\dist\\.engram', ['a key but no peers', 'inside dist']],
])('%j in %s is warned of %j', (options, directory, warnings) => {
  expect(productionWarnings(options, directory)).toEqual(warnings.map((text) => expect.stringContaining(text)));
});
