/**
 * Checks each tarball: `publint`, "Are the types wrong?", and the files that users expect. Needs the tarballs.
 * `check-installed.mjs` checks how the installed packages work.
 */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core';
import { publint } from 'publint';
import { formatMessage } from 'publint/utils';
import { expect } from './check.mjs';
import { brokenLinks } from './packed-pages.mjs';
import { readTarballs } from './tarballs.mjs';

for (const { manifest, file, contents } of readTarballs()) {
  const { name, exports } = manifest;
  const missing = ['README.md', 'LICENSE'].filter((wanted) => !contents.includes(wanted));
  expect(`${name}: has a README and a license`, missing.length === 0, `The tarball has no ${missing.join(', no ')}.`);

  const tarball = new Uint8Array(readFileSync(file));
  const unpacked = createPackageFromTarballData(tarball);
  const broken = contents
    .filter((path) => /^[^/]+\.md$/.test(path))
    .flatMap((path) => brokenLinks(unpacked.readFile(`/node_modules/${name}/${path}`), contents));
  expect(`${name}: the links of its pages work`, broken.length === 0, broken.join('\n'));

  const { messages } = await publint({ pack: { tarball: tarball.buffer }, strict: true, level: 'error' });
  expect(`${name}: publint`, messages.length === 0, messages.map((one) => formatMessage(one, manifest)).join('\n'));

  if (!exports) continue;
  // Nitro copies the file that its bundler resolves, and Node.js then looks for its own.
  const divided = Object.entries(exports).filter(([, files]) =>
    [files.module, files.require?.module, files.require?.['module-sync']].some(
      (file) => file && file !== files.default,
    ),
  );
  expect(`${name}: bundlers and Node.js resolve each entry to the same file`, divided.length === 0, divided);

  const withoutSource = contents
    .filter((path) => path.endsWith('.d.ts') && !path.startsWith('dist/cjs/'))
    .filter((path) => {
      const { sources } = JSON.parse(unpacked.tryReadFile(`/node_modules/${name}/${path}.map`) ?? '{}');
      return !sources?.every((source) => contents.includes(posix.join(path, '..', source)));
    });
  expect(`${name}: its declarations lead to its sources`, withoutSource.length === 0, withoutSource);

  const { types, problems = [] } = await checkPackage(unpacked);
  expect(`${name}: are the types wrong?`, types !== false && problems.length === 0, { types, problems });
}
