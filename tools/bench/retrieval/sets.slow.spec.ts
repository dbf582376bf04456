import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseSet, readSets } from './sets.js';

const memories = [...'abcdefgh'].map((id) => ({ id, content: `note ${id}` }));
const questions = [{ q: 'note', evidence: ['a'] }];

test('memories without a time are a minute apart in the order of storing, shuffled or not', () => {
  const storedBy = (shuffle: boolean) => parseSet('notes', { memories, questions }, shuffle).spaces.get('')!;
  const [plain, shuffled] = [storedBy(false), storedBy(true)];
  expect(plain.map(({ id }) => id).join('')).toBe('abcdefgh');
  expect(plain.map(({ whenMs }) => (whenMs - plain[0]!.whenMs) / 60_000)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  expect(shuffled.map(({ id }) => id).join('')).not.toBe('abcdefgh');
  expect(shuffled.map(({ whenMs }) => whenMs)).toEqual(plain.map(({ whenMs }) => whenMs));
  expect(storedBy(true)).toEqual(shuffled);
});

test('each space has its own ids, and a time is kept', () => {
  const { spaces } = parseSet('chats', {
    memories: ['one', 'two'].map((space) => ({ id: 'a', content: 'Hi', space, when: '2023-05-08T12:00:00+02:00' })),
    questions: [{ q: 'Hi', evidence: ['a'], space: 'two' }],
  });
  const stored = [{ id: 'a', content: 'Hi', whenMs: Date.UTC(2023, 4, 8, 10) }];
  expect(Object.fromEntries(spaces)).toEqual({ one: stored, two: stored });
});

test('the language is that of the file, or of its name, or English', () => {
  expect(parseSet('notes-de', { memories, questions, language: 'th' }).language).toBe('th');
  expect(parseSet('notes-de', { memories, questions }).language).toBe('de');
  expect(parseSet('long-cues', { memories, questions }).language).toBe('en');
});

test.each([
  ['the top level:', []],
  ['questions:', { memories }],
  ['memories[8].content:', { memories: [...memories, { id: 'i' }], questions }],
  ['memories[0].when:', { memories: [{ id: 'a', content: 'Hi', when: 'Monday' }], questions }],
  ['memories[8].id: an earlier memory is "a" too', { memories: [...memories, memories[0]], questions }],
  ['questions[0].evidence:', { memories, questions: [{ q: 'note', evidence: [] }] }],
  ['questions[0].evidence[1]: no memory is "z"', { memories, questions: [{ q: 'note', evidence: ['a', 'z'] }] }],
  ['questions[0].space:', { memories, questions: [{ ...questions[0], space: 'other' }] }],
])('a malformed set is refused with "%s"', (message, json) => {
  expect(() => parseSet('notes', json)).toThrow(message);
});

test('an error names the file, and only the chosen sets are read', () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-sets-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  expect(() => readSets(directory)).toThrow('has no .json files');
  writeFileSync(join(directory, 'good.json'), JSON.stringify({ memories, questions }));
  writeFileSync(join(directory, 'bad.json'), '{ "memories": [] oops');
  expect(readSets(directory, { names: ['good'] }).map(({ name }) => name)).toEqual(['good']);
  expect(() => readSets(directory)).toThrow(/bad\.json: .*position 17/);
  expect(() => readSets(directory, { names: ['ugly'] })).toThrow('has no set "ugly", only bad, good');
});
