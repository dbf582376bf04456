/** The answer to a recall, for people. */
import type { Wire } from '@engram/contract/wire';
import type { Cli } from '../cli.js';
import { excerpt } from './excerpt.js';
import { shownKey } from './shown-key.js';
import { fittedTable, windowColumns } from '../output/fitted-table.js';
import { readableDuration } from '@engram/terminal/tables';
import { localMinute } from '../local-times.js';

type Answer = Wire<'RecallAnswer'>;
type Hit = Answer['memories'][number];

const matchedColumnsMax = 28;
const topicColumnsMax = 200;

export function renderAnswer(cli: Cli, { memories, confidence, took_ms }: Answer, explain: boolean): string {
  if (memories.length === 0) return 'no memories found';
  const columns = Object.entries<(hit: Hit) => string>({
    ...(memories.some(shownKey) && { key: shownKey }),
    ...(memories.some((hit) => matchesOf(hit) !== '') && { matched: matchesOf }),
    score: (hit) => hit.score.toFixed(3),
    confidence: (hit) => hit.confidence.toFixed(2),
    when: (hit) => localMinute(hit.when),
    space: (hit) => hit.memory_space,
    id: (hit) => hit.id,
    ...(explain && { because }),
  });
  const rows = memories.map((hit) => ({
    text: hit.content,
    words: hit.matched?.words,
    cells: columns.map(([, cellOf]) => cellOf(hit)),
  }));
  const table = fittedTable(cli, ['content', ...columns.map(([name]) => name)], rows);
  return `${table}\nconfidence ${confidence.toFixed(2)}, took ${took_ms.toFixed(1)} ms`;
}

/** In a column of their own, because marks inside the text would hide it from `grep`. */
function matchesOf({ matched, context }: Hit): string {
  if (context === true) return '(context)';
  const { words = [], tags = [] } = matched ?? {};
  const distinct = new Map(words.map(({ text }) => [text.toLowerCase(), text]));
  return excerpt([...distinct.values(), ...tags.map((tag) => `#${tag}`)].join(', '), {
    columns: matchedColumnsMax,
  })[0]!;
}

/** The parts of the score that are not zero, the largest first. */
function because({ parts = {} }: Hit): string {
  const telling = Object.entries(parts).filter(([, share]) => share !== 0);
  return telling
    .sort(([, a], [, b]) => b - a)
    .map(([name, share]) => `${name} ${share.toFixed(3)}`)
    .join(', ');
}

export function renderAsked(cli: Cli, asked: NonNullable<Answer['asked']>): string {
  const rows = asked.map(({ node, partitions, after_ms, took_ms }) => ({
    text: node,
    cells: [
      `${partitions}`,
      `${after_ms.toFixed(1)} ms`,
      took_ms === undefined ? 'response not needed or timed out' : `${took_ms.toFixed(1)} ms`,
    ],
  }));
  return fittedTable(cli, ['node', 'partitions', 'asked after', 'took'], rows);
}

export function renderPatterns(cli: Cli, { patterns }: Answer): string {
  if (patterns === undefined) return 'the topics were not found in time; ask again in a moment';
  if (patterns.length === 0) return 'no topic in common';
  const columns = Math.min(windowColumns(cli), topicColumnsMax);
  return patterns
    .flatMap(({ label, memories, age_ms }) => [
      ...excerpt(`topic: ${label}${age_ms > 0 ? ` (computed ${readableDuration(age_ms)} ago)` : ''}`, { columns }),
      ...memories.map(({ content }) => `  ${excerpt(content, { columns: columns - 2 })[0]}`),
    ])
    .join('\n');
}
