import { stripVTControlCharacters } from 'node:util';
import type { Wire } from '@engram/contract/wire';
import { RoutedNodes } from '@engram/api/test/routed-nodes';
import { EngramClient } from '@engram/client';
import stringWidth from 'string-width';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fakeCli, run } from '../../../test/fake-cli.js';
import type { Cli } from '../cli.js';
import { renderAnswer } from './recall-output.js';

const id = 'line-d8fd09f0f14d30564ca18e9ead6b8a3d';

function hitOf(content: string, word?: string, more: object = {}): object {
  const matched = word && { words: [{ text: word, start: content.indexOf(word) }], tags: [] };
  const when = '2026-05-01T09:30:00.000Z';
  return { id, memory_space: 'default', content, when, score: 0.5, confidence: 0.4, matched, ...more };
}

function shown(memories: object[], columns?: number, env = {}): string {
  const cli = fakeCli({ env });
  const stdout = { ...cli.stdout, isTTY: columns !== undefined, columns };
  const answer = { memories, confidence: 0.4, took_ms: 1 } as Wire<'RecallAnswer'>;
  return renderAnswer({ ...cli, stdout } as Cli, answer, false);
}

test.each([40, 41, 60, 80, 120, 141, 160, 200])('hits fit %i columns, and show their id and first match', (columns) => {
  const fillers = ['word\n\t', '图书馆', '👩‍👩‍👧🫠', 'กาแฟตอนเช้า', 'x', '\u202e', 'e\u0301', ' '];
  for (const filler of fillers) {
    const text = shown([hitOf(`${filler.repeat(500)} ferry ${filler.repeat(500)}`, 'ferry'), hitOf(filler)], columns);
    expect(text).toContain('\u001b[1m\u001b[4mferry\u001b[24m\u001b[22m');
    expect(text).toContain(id);
    const lines = stripVTControlCharacters(text).split('\n');
    expect(Math.max(...lines.map((line) => stringWidth(line)))).toBeLessThanOrEqual(columns);
    expect(new Set(lines.filter((line) => /^[│┌]/.test(line)).map((line) => stringWidth(line))).size).toBeLessThan(2);
  }
});

test('a pipe gets a row for each hit, with the text unmarked and the matches beside it', () => {
  const tagged = hitOf('At nine', undefined, { matched: { words: [], tags: ['boat'] } });
  const text = shown([hitOf('The ferry\nleaves', 'ferry'), tagged, hitOf('Yes', undefined, { context: true })]);
  expect(text).toMatch(/│ content +│ matched +│ score │/);
  expect(text).toMatch(/│ The ferry leaves │ ferry +│.*\n│ At nine +│ #boat +│.*\n│ Yes +│ \(context\) │/);
});

test('without colour, a narrow window names the matches below the text', () => {
  expect(shown([hitOf('The ferry leaves', 'ferry')], 60, { NO_COLOR: '1' })).toBe(
    [
      'The ferry leaves',
      '  matched: ferry  score: 0.500  confidence: 0.40',
      '  when: 2026-05-01 09:30Z  space: default',
      `  id: ${id}`,
      'confidence 0.40, took 1.0 ms',
    ].join('\n'),
  );
});

test('an answer without matches has no column for them', () => {
  expect(shown([hitOf('The ferry leaves')])).toMatch(/│ content +│ score │/);
});

test('neither a text nor a tag can send an escape sequence to the terminal', () => {
  const attack = '\u001b[2J\u009b2J\u0007\u202e\u0600\u001b';
  const hit = hitOf(attack, undefined, { matched: { words: [], tags: [attack] } });
  for (const columns of [40, 200])
    expect(shown([hit], columns, { NO_COLOR: '1' })).not.toMatch(/[\u001b\u009b\u0007\u202e]/);
});

describe('through a node that does not have the space', () => {
  const long = 'harbour '.repeat(40_000);
  let nodes: RoutedNodes;
  const engram = (argv: string[], stdin = '') =>
    run([...argv, '--space', 'far'], { stdin, env: { ENGRAM_URL: nodes.get('n1').url } });
  const client = () => new EngramClient({ url: nodes.get('n1').url, space: 'far' });

  beforeAll(async () => {
    nodes = await RoutedNodes.start(['n1', 'n2']);
    nodes.place('far', 'n2');
  });
  afterAll(() => nodes.end());

  test('a recall shows the words that matched, and JSON has them only with --explain', async () => {
    expect((await engram(['store', 'Two ferries left', '--tag', 'ferry'])).err).toBe('');
    const { out } = await engram(['recall', 'ferry']);
    expect(out).toContain('ferries, #ferry');
    expect(out).not.toMatch(/because|partitions/);
    expect((await engram(['recall', 'ferry', '--json'])).out).not.toContain('matched');
    const matched = { words: [{ text: 'ferries', start: 4 }], tags: ['ferry'] };
    expect(JSON.parse((await engram(['recall', 'ferry', '--json', '--explain'])).out).memories).toMatchObject([
      { matched },
    ]);
    expect((await client().recall('ferry', { explain: true })).memories).toMatchObject([{ matched }]);
  });

  test('the end of a long memory is recalled and shown', async () => {
    expect((await engram(['store', '-'], `${long}zeppelins`)).err).toBe('');
    const matched = { words: [{ text: 'zeppelins', start: long.length }] };
    expect((await client().recall('zeppelin', { explain: true })).memories).toMatchObject([{ matched }]);
  });
});
