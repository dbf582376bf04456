import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { readVectors } from '../minilm/vectors.js';
import { parseConversation, type RawConversation } from './dataset.js';
import { searchInProcess } from './in-process.js';
import { askAll, figuresOf, type Asked, type Outcome } from './measure.js';

/**
 * A conversation written for this test. Half of its questions repeat words of their evidence, as those of LoCoMo do
 * (category 4). The other half describe it vaguely, in other words (category 3). After a change of the texts,
 * generate the vectors again:
 *
 *   npm run --silent bench -- locomo --dir tools/bench/locomo/boathouse --texts |
 *     python3 tools/bench/minilm/embed.py MODEL_FOLDER > tools/bench/locomo/boathouse/vectors.jsonl
 */
const fileOf = (name: string): string => fileURLToPath(new URL(`boathouse/${name}`, import.meta.url));
const boathouse = parseConversation(JSON.parse(readFileSync(fileOf('conversation.json'), 'utf8')) as RawConversation);
const vectors = readVectors(fileOf('vectors.jsonl'));

const outcomesOf = (asked: Asked): Promise<Outcome[]> => askAll([boathouse], searchInProcess({}, { asked, vectors }));
const [byText, byBoth] = [await outcomesOf('text'), await outcomesOf('text and vector')];

/**
 * The minimum values are one or two of the 16 questions below the current results, so that small changes pass and a
 * loss of quality does not.
 */
describe.each([
  { questions: 'that repeat words of their evidence', category: 4, textMin: 0.9, bothMin: 0.9 },
  { questions: 'in other words than their evidence', category: 3, textMin: 0.65, bothMin: 0.7 },
])('of questions $questions', ({ category, textMin, bothMin }) => {
  const evidenceAt10 = (outcomes: readonly Outcome[]): number =>
    figuresOf(outcomes.filter((outcome) => outcome.category === category)).evidenceAt10;

  test('text alone finds most of the evidence', () => {
    expect(evidenceAt10(byText)).toBeGreaterThanOrEqual(textMin);
  });

  test('a vector in addition to the text finds at least as much', () => {
    expect(evidenceAt10(byBoth)).toBeGreaterThanOrEqual(Math.max(bothMin, evidenceAt10(byText)));
  });
});
