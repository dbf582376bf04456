import { expect, test } from 'vitest';
import { version } from '../version.js';
import { planStart, type NotedModels } from './noted-models.js';

const plain = { command: ['node', 'plain'], canRunModels: false };
const able = { command: [process.execPath, import.meta.filename], canRunModels: true };
const models = { embedder: 'minilm' };
const noted: NotedModels = { models, runner: { command: able.command, version } };

test('an agent without the package for models starts the node with the program of the agent that named them', () => {
  expect(planStart(models, { models: {} }, able).note).toEqual(noted);
  expect(planStart({}, noted, plain)).toEqual({ command: able.command, models, note: noted });
});

test.each([
  ['is gone', { command: [process.execPath, '/gone/engram.js'], version }],
  ['is of another version', { command: able.command, version: '0.0.1' }],
])('if that program %s, the node has no models, and they stay noted', (_, runner) => {
  expect(planStart({}, { models, runner }, plain)).toEqual({
    command: plain.command,
    models: {},
    note: { models, runner },
  });
});

test('each role keeps its model until another one or `none` is named', () => {
  const both = planStart({ reranker: 'mxbai' }, noted, able).note;
  expect(both.models).toEqual({ embedder: 'minilm', reranker: 'mxbai' });
  expect(planStart({ embedder: 'none' }, both, able).note.models).toEqual({ reranker: 'mxbai' });
  expect(planStart({ embedder: 'none' }, noted, plain)).toMatchObject({ command: plain.command, models: {} });
});
