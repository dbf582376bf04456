/** Every visible text of a file is stored, or the report names what was left out. Each text is a word that occurs once. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { announced } from './announced.js';
import type { Draft, Failure, Remark } from './entries.js';
import { openInput } from './input.js';
import type { ImportForm } from './options.js';

const wordPattern = /wörd\d+x/g;
const picture = `data:image/png;base64,${'iVBORw0KGgo+'.repeat(20)}`;

/** Gives each `@` a word of its own. */
function withWords(template: string): string {
  let count = 0;
  return template.replaceAll('@', () => `wörd${count++}x`);
}

async function imported(text: string, from?: ImportForm) {
  async function* lines() {
    yield text;
  }
  const input = await openInput({ env: {} } as never, { lines: lines() }, from && { from });
  const entries = await Array.fromAsync(announced(input.entries, { marks: [], file: undefined }, 'x', input.form));
  const drafts = entries.filter((entry): entry is Draft => entry.kind === 'draft');
  for (const { fields, isRequest } of drafts) if (!isRequest) expect(fields['content']).not.toContain('iVBOR');
  const stored = JSON.stringify(drafts.map(({ id, fields }) => [id, fields]));
  return {
    lost: (text.match(wordPattern) ?? []).filter((word) => !stored.includes(word)),
    failures: entries.filter((entry): entry is Failure => entry.kind === 'failure'),
    // What was left out in place of a picture is no text.
    omissions: entries.filter(
      (entry): entry is Remark => entry.kind === 'remark' && /(?<!address was )left out/.test(entry.text),
    ),
  };
}

const lineOf = (word: string, text: string): string => `line ${text.split(word)[0]!.split('\n').length}`;
const prose = fc.constantFrom('@', '@', '@ @', '@ @ @ @.', '@:', `@ ![@](${picture}) @`);

test('of Markdown', async () => {
  const block = fc.oneof(
    fc.tuple(fc.constantFrom('', '', '# ', '## ', '### ', '- ', '  - ', '1. ', '- [x] ', '> ', '> - ', '    '), prose),
    fc.constantFrom(
      ['**@**'],
      ['@\n==='],
      ['---'],
      ['```@\n@\n```'],
      ['| @ | @ |\n|---|---|\n| @ | @ |'],
      ['| a | b |\n|---|---|\n| @ | @ | @ |\n| @ |'],
      ['| @ |\n|---|'],
      ['<details><summary>@</summary>\n@\n</details>'],
      ['<!-- @ --> @'],
      ['[@]: https://example.org "@"'],
      ['[^1]: @'],
      ['> [!note] @\n> @'],
      ['owner:: @'],
      ['$$\n@\n$$'],
    ),
  );
  const property = fc.tuple(
    fc.constantFrom('title', 'description', 'tags', 'categories', 'status', 'date', 'aliases', 'id', 'source'),
    fc.constantFrom(' @', ' [@, @]', '\n  - @\n  - @', '\n  a: @', ' "@: @"', ' @: @', ' [[@]]'),
  );
  const blocks = fc.array(fc.tuple(block, fc.constantFrom('\n', '\n\n')), { minLength: 1 });
  await fc.assert(
    fc.asyncProperty(fc.array(property, { maxLength: 3 }), blocks, async (properties, parts) => {
      const matter = properties.map(([key, value]) => `${key}:${value}\n`).join('');
      const text = withWords(`${matter && `---\n${matter}---\n@\n\n`}${parts.flat(2).join('')}`);
      const { lost, omissions } = await imported(text, 'markdown');
      const bodyAt = matter === '' ? 0 : text.indexOf('\n---\n');
      for (const word of lost) {
        const line = Number(lineOf(word, text).slice(5));
        // A place is the first line of a block, which ends at a blank line.
        const begins = (place = ''): boolean => {
          const first = Number(place.slice(5));
          const between = text.split('\n').slice(first - 1, line);
          return first <= line && !between.includes('');
        };
        const isInMatter = text.indexOf(word) < bodyAt;
        const isNamed = omissions.some((each) => (isInMatter ? /tags|categories/.test(each.text) : begins(each.place)));
        expect(isNamed, `${word} of\n${text}`).toBe(true);
      }
    }),
    { numRuns: cases(400) },
  );
});

test('of a table', async () => {
  const names = 'title name tags Category date id metadata owner owner Updated confidence source Source'.split(' ');
  const cell = fc.oneof(prose, fc.constantFrom('', '@, @', '@; "@"', '{"owner":"@"}', '["@", 7]', "['@', @]", 'Total'));
  const rows = fc.array(fc.array(cell, { maxLength: 6 }), { minLength: 1, maxLength: 4 });
  const header = fc.shuffledSubarray([...names, ''], { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.asyncProperty(
      header,
      rows,
      fc.constantFrom(',', ';', '\t'),
      fc.boolean(),
      async (others, body, by, hasTitle) => {
        const written = [...(hasTitle ? [['@']] : []), ['text', ...others], ...body].map((cells) =>
          cells.map((each) => (/[,;"]/.test(each) ? `"${each.replaceAll('"', '""')}"` : each)).join(by),
        );
        const text = withWords(written.join('\n'));
        const { lost, failures, omissions } = await imported(text, 'csv');
        const places = [...failures, ...omissions].map(({ place }) => place);
        for (const word of lost) expect(places, `${word} of\n${text}`).toContain(lineOf(word, text));
      },
    ),
    { numRuns: cases(400) },
  );
});

const item = fc.dictionary(fc.constantFrom('content', 'text', 'name', 'body', 'author'), prose, { minKeys: 1 });
const value = fc.oneof(prose, prose, fc.array(prose, { maxLength: 2 }), item, fc.array(item, { maxLength: 2 }));
const recordsWith = (fixed: object, names: string) =>
  fc.dictionary(fc.constantFrom(...names.split(' ')), value, { maxKeys: 4 }).map((more) => ({ ...more, ...fixed }));

const records = {
  'JSON of other products': fc
    .constantFrom('title', 'body', 'text', 'message', 'content')
    .chain((name) =>
      recordsWith({ [name]: '@ @' }, 'title name note comments items data tags labels categories created_at id user'),
    ),
  mem0: recordsWith(
    { memory: '@ @', user_id: '@' },
    'categories tags metadata metadata_ agent_id messages data content',
  ),
  'server-memory': fc.oneof(
    recordsWith({ type: 'entity', name: '@', entityType: '@' }, 'observations contents entityName note'),
    recordsWith({ name: '@', observations: ['@'] }, 'type entityType note'),
    recordsWith({ from: '@', to: '@', relationType: '@' }, 'type source relation note'),
  ),
  "Engram's format": recordsWith({ content: '@ @' }, 'tags metadata key when id'),
};

const layouts: ((listed: object[], around: object) => string)[] = [
  (listed) => listed.map((record) => JSON.stringify(record)).join('\n'),
  (listed) => JSON.stringify(listed, null, 1),
  (listed, around) => JSON.stringify({ ...around, results: listed }, null, 1),
  (listed, around) => JSON.stringify([{ ...around, issues: listed }]),
];

test.each(Object.entries(records))('of %s, as lines and as a document', async (_format, record) => {
  const around = recordsWith({}, 'title name description message scope user categories');
  const listed = fc.array(record, { minLength: 1, maxLength: 2 });
  await fc.assert(
    fc.asyncProperty(listed, around, fc.constantFrom(...layouts), async (all, others, layout) => {
      const text = withWords(layout(all, others));
      const { lost, failures, omissions } = await imported(text);
      const values: unknown[] = text.startsWith('{"')
        ? text.split('\n').map((line) => JSON.parse(line))
        : [JSON.parse(text)];
      for (const word of failures.length > 0 ? [] : lost) {
        const names = keysAround(word, values).flatMap((key) =>
          /labels|categories|_id|type/i.test(key) ? [key, 'tags'] : key,
        );
        const isNamed = names.some((name) => omissions.some((each) => each.text.includes(name)));
        expect(isNamed, `${word} of\n${text}`).toBe(true);
      }
      // Otherwise, a reader that refuses everything would pass.
      if (Object.keys(others).length === 0 && all.every((each) => Object.values(each).every((one) => one === '@ @')))
        expect([failures, lost]).toEqual([[], []]);
    }),
    { numRuns: cases(400) },
  );
});

function keysAround(word: string, parent: unknown): string[] {
  if (typeof parent !== 'object' || parent === null) return [];
  const [key, child] = Object.entries(parent).find(([, each]) => JSON.stringify(each).includes(word))!;
  return [...(Array.isArray(parent) ? [] : [key]), ...keysAround(word, child)];
}
