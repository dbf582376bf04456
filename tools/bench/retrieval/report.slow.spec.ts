import { expect, test } from 'vitest';
import { render, reportOn } from './report.js';
import type { System } from './score.js';
import { parseSet } from './sets.js';

const memories = [...'abc'].map((id) => ({ id, content: id }));
const asking = (name: string, ...evidence: string[]) =>
  parseSet(name, { memories, questions: evidence.map((id) => ({ q: '?', evidence: [id] })) });
const answering = (name: string, ranking: string): System => ({ name, index: () => ({ search: () => [...ranking] }) });

test('each set is compared with its best peer, and has the same weight in the mean', async () => {
  const report = await reportOn([asking('one', 'a', 'a', 'a'), asking('two', 'c')], answering('Engram', 'abc'), {
    peers: [answering('first', 'cba'), answering('second', 'b')],
    leftOut: [{ name: 'third', reason: 'not installed' }],
  });
  expect(render(report).split('\n')).toEqual([
    "nDCG@10  questions  Engram  first  second  best peer  difference  Engram's recall@10",
    'one              3   1.000  0.500   0.000      first      +0.500               1.000',
    'two              1   0.500  1.000   0.000      first      -0.500               1.000',
    'mean                 0.750  0.750   0.000      first      +0.000               1.000',
    'third is left out: not installed',
  ]);
});
