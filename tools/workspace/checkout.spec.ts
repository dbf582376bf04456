import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFolders, projectFiles } from './checkout.mjs';

test('the lists of packages and files have neither litter nor what is ignored', () => {
  const checkout = mkdtempSync(join(tmpdir(), 'engram-checkout-'));
  onTestFinished(() => rmSync(checkout, { recursive: true }));
  const ours = ['.ci/run', '.gitignore', 'apps/b/package.json', 'apps/b/tarballs/dist', 'packages/a/package.json'];
  const litter = ['packages/.DS_Store', 'packages/a/._package.json', 'apps/Thumbs.db', '__MACOSX/a.md', '.ci/run~'];
  const ignored = ['.git/HEAD', 'packages/gone/dist/index.js', 'tarballs/packed.json', 'apps/b/test.log'];
  for (const file of [...ours, ...litter, ...ignored]) {
    mkdirSync(dirname(join(checkout, file)), { recursive: true });
    writeFileSync(join(checkout, file), file === '.gitignore' ? 'dist/\n\n/tarballs/\n*.log\n' : '');
  }

  expect(packageFolders(checkout)).toEqual(['packages/a', 'apps/b']);
  expect(projectFiles(checkout).sort()).toEqual(ours);
});
