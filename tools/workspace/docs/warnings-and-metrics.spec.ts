import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { isPage } from '../../site/pages.js';
import { projectFiles } from '../checkout.mjs';

const root = resolve(import.meta.dirname, '../../..');
const files = projectFiles();
const manual = files.filter((file) => isPage(file) && file !== 'CHANGELOG.md');
const sources = files.filter((file) => /^(?:packages|apps)\/[^/]+\/src\/.*(?<!\.spec|\.laws)\.ts$/.test(file));

/** The distinct matches in these files, sorted. */
function namesIn(paths, pattern) {
  const names = paths.flatMap((path) => readFileSync(join(root, path), 'utf8').match(pattern) ?? []);
  return [...new Set(names)].sort();
}

test('the manual has every warning code of the packages, and no other', () => {
  const variables = namesIn(['docs/configuration.md'], /ENGRAM_\w+/g);
  const isCode = (name) => !variables.includes(name);
  const emitted = namesIn(sources, /(?<=')ENGRAM_[A-Z\d_]+(?=')/g).filter(isCode);
  const documented = namesIn(manual, /(?<=`)ENGRAM_[A-Z\d_]+(?=`)/g).filter(isCode);

  expect(emitted).toContain('ENGRAM_IGNORED_OPTION');
  expect(documented).toEqual(emitted);
});

test('the page of metrics has every metric of the server, and no other', () => {
  const defined = namesIn(['packages/api/src/metrics/definitions.ts'], /(?<=^ {2})engram_\w+(?=:)/gm);

  expect(defined).toContain('engram_up');
  expect(namesIn(['docs/metrics.md'], /(?<=^- `)engram_\w+/gm)).toEqual(defined);
});

test('the page of openCluster has every metric of a plain node, and no other', () => {
  const defined = namesIn(['packages/cluster/src/open/command/plain-node.ts'], /(?<=^ {2}\[\s*')\w+/gm);

  expect(defined).toContain('has_quorum');
  expect(namesIn(['packages/cluster/OPEN-CLUSTER.md'], /(?<=`engram_node_)\w+/g)).toEqual(defined);
});
