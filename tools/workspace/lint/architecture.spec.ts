import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { blocksOf } from '../../e2e/runbooks/page.js';
import { projectGraph } from './project-graph.js';

const file = new URL('../../../ARCHITECTURE.md', import.meta.url);
const projects = Object.keys(projectGraph.nodes).filter((name) => name !== 'tools' && name !== 'examples');

const importsOf = (name: string): string[] =>
  projects.filter((other) => projectGraph.dependencies[name]!.some(({ target }) => target === other));
const below = (name: string): string[] => [...new Set(importsOf(name).flatMap((one) => [one, ...below(one)]))];

test('the picture in ARCHITECTURE.md is the project graph without its transitive edges; UPDATE=1 draws it', () => {
  const lines = projects
    .sort((one, other) => below(other).length - below(one).length || one.localeCompare(other))
    .flatMap((name) => {
      const indirect = importsOf(name).flatMap(below);
      const direct = importsOf(name).filter((one) => !indirect.includes(one));
      return direct.length === 0 ? [] : [`  ${name} --> ${direct.sort().join(' & ')}`];
    });
  const wanted = ['flowchart TD', ...lines].join('\n');
  const page = readFileSync(file, 'utf8');
  const drawn = blocksOf(page).find(({ text }) => text.startsWith('flowchart TD') && text.includes('--> kernel'))!.text;
  if (process.env['UPDATE']) writeFileSync(file, page.replace(drawn, wanted));
  else expect(drawn).toBe(wanted);
});
