/** The safety rules of the commands that destroy memories. */
import { Readable } from 'node:stream';
import { httpNode, type HttpNode } from '@engram/api/test/http-node';
import { EngramClient } from '@engram/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run, type FakeCliOptions } from '../../../test/fake-cli.js';
import { quickFetch } from '@engram/api/test/quick-tier';

let node: HttpNode;
let url: string;
let spaces = 0;

beforeAll(async () => {
  node = await httpNode();
  url = await node.server.listen({ host: '127.0.0.1', port: 0 });
});
afterAll(() => node.close());

async function filledSpace() {
  const space = `space-${spaces++}`;
  const client = new EngramClient({ url, space, fetch: quickFetch });
  const fill = () =>
    client.rememberMany([
      { id: 'a', content: 'tea', tags: ['ada'], metadata: { written_by: 'cy', room: 'hall' } },
      { id: 'b', content: 'milk', tags: ['ada'] },
      { id: 'c', content: 'rum', tags: ['bob'], metadata: { written_by: 'cy', room: 'hall' } },
    ]);
  await fill();
  return {
    fill,
    engram: async (line: string, options?: FakeCliOptions) =>
      (await run([...line.replace('SPACE', space).split(' '), '--url', url], options)).code,
    left: async () => (await client.spaces()).spaces.find((each) => each.space === space)?.memories ?? 0,
  };
}

const terminal = (lines: Iterable<string> | AsyncIterable<string>): FakeCliOptions => ({
  isTTY: true,
  stdin: Object.assign(Readable.from(lines), { isTTY: true }),
});

describe.each([
  ['forget -s SPACE --tag ada', 1],
  ['spaces delete SPACE', 0],
])('%s', (line, remaining) => {
  test('changes nothing in a dry run, or before a yes from a terminal', async () => {
    const { engram, left } = await filledSpace();
    expect(await engram(`${line} --dry-run --yes`)).toBe(0);
    expect(await engram(line, { stdin: 'y\n', isTTY: true })).toBe(2);
    expect(await engram(line, { ...terminal(['y\n']), isTTY: false })).toBe(2);
    for (const answer of ['\n', 'n\n', 'yesterday\n', 'no way\n'])
      expect(await engram(line, terminal([answer]))).toBe(1);
    expect(await left()).toBe(3);
    expect([await engram(line, terminal(['y\n'])), await left()]).toEqual([0, remaining]);
  });
});

test.each([
  ['--author cy', 2],
  ['--where room=hall', 2],
  ['--match room=hall', 2],
  ['--match written_by!=cy --match room!=attic', 2],
  ['--match room>=3', 3],
  ['--before 2001-01-01', 3],
  ['--after 2199-01-01', 3],
])('%s narrows what a tag forgets', async (filter, remaining) => {
  const { engram, left } = await filledSpace();
  expect([await engram(`forget -s SPACE --tag ada ${filter} --yes`), await left()]).toEqual([0, remaining]);
});

test('a selection that is missing or ambiguous forgets nothing', async () => {
  const { engram, left } = await filledSpace();
  for (const rest of [
    '--json',
    'a --key k',
    '--key k --tag bob',
    'a --tag bob',
    '--tag ada --tag bob',
    '--author x --author cy',
  ])
    expect([rest, await engram(`forget -s SPACE --yes ${rest}`), await left()]).toEqual([rest, 2, 3]);
});

test('a comparison that would be misread forgets nothing, and fails', async () => {
  const { engram, left } = await filledSpace();
  for (const rest of [
    '--where room!=hall',
    '--match room!=',
    '--match room!="hall"',
    '--match room!=hall,attic',
    '--match room~hall',
  ])
    expect([rest, await engram(`forget -s SPACE --yes ${rest}`), await left()]).toEqual([rest, 2, 3]);
});

test('a yes does not delete a space that was made anew while the question was open', async () => {
  const { engram, fill, left } = await filledSpace();
  async function* slowly() {
    await engram('spaces delete SPACE --yes');
    await fill();
    yield 'y\n';
  }
  await engram('spaces delete SPACE', terminal(slowly()));
  expect(await left()).toBe(3);
});
