import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { anyText, anyWord } from '../../../test/any-text.js';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { MemoryTable } from '../table/memory-table.js';
import { resolveRecallTuning } from '../options.js';
import { recall } from '../recall.js';

/** Common words first. The cat and the kitten are related, and so are the dog and the puppy, and more loosely some others. */
const words = [
  'tea',
  'cat',
  'dog',
  'tea',
  'cat',
  'tea',
  'garden',
  'kitten',
  'puppy',
  'yesterday',
  'Anna',
  'boat',
  'rain',
];
const common = fc
  .nat(words.length ** 2 - 1)
  .map((n) => words[Math.floor(n / words.length) % (1 + (n % words.length))]!);
const sentence = fc.array(common, { minLength: 1, maxLength: 14, size: 'max' }).map((list) => list.join(' '));
const content = fc.oneof(
  sentence,
  fc.tuple(sentence, anyText).map((texts) => texts.join(' ')),
  fc.constantFrom('tea cat dog', 'tea tea cat', 'Did the dog see the cat?'),
  fc.tuple(sentence, fc.constantFrom(1, 30)).map(([text, times]) => `${text} `.repeat(times)),
);

const embedding = fc
  .tuple(fc.constantFrom(1, -1, 0.2), fc.integer({ min: -3, max: 3 }), fc.integer({ min: -30, max: 30 }))
  .map((components) => Float32Array.from(components));

/** Stores, replaces or removes the memory with this number. Ids are not in the order of the numbers. */
const change = fc.record({
  number: fc.nat(400),
  remove: fc.boolean(),
  content,
  embedding: fc.option(embedding, { nil: undefined }),
  tags: fc.subarray(['anna', 'home', 'work']),
  confidence: fc.constantFrom(0.2, 0.7, 1),
  whenMs: fc.oneof(fc.constant(0), fc.nat(20_000_000), fc.nat(2_000_000_000)),
});

const cue = fc.record(
  {
    text: fc
      .tuple(
        fc.array(fc.oneof(common, fc.constantFrom('unheard', 'the')), { minLength: 1, maxLength: 6 }),
        fc.constantFrom('', '', '?', ' on 1 January 1970?'),
      )
      .map(([list, end]) => list.join(' ') + end),
    tags: fc.constantFrom(['home'], ['home', 'work']),
    afterMs: fc.constant(5_000_000),
  },
  { requiredKeys: ['text'] },
);

const anyCue = fc.oneof(
  { weight: 3, arbitrary: cue },
  {
    weight: 1,
    arbitrary: fc
      .array(fc.oneof(anyWord, common), { minLength: 1, maxLength: 100, size: 'max' })
      .map((list) => ({ text: list.join(' ') })),
  },
  { weight: 1, arbitrary: fc.tuple(cue, embedding).map(([rest, embedding]) => ({ ...rest, embedding })) },
  { weight: 1, arbitrary: fc.record({ embedding }) },
  { weight: 1, arbitrary: fc.tuple(cue, fc.nat(39)).map(([rest, user]) => ({ ...rest, metadata: { user } })) },
);

const options = fc.record(
  { limit: fc.constantFrom(1, 3, 10, 1_000), minConfidence: fc.constantFrom(0.1, 0.4, 0.6, 1), explain: fc.boolean() },
  { requiredKeys: ['limit'] },
);

const tuning = fc
  .record(
    {
      seedsMax: fc.constantFrom(0, 1, 4),
      neighbourWeight: fc.constantFrom(0, 1),
      neighbourReach: fc.nat(3),
      relatedShare: fc.constantFrom(0, 1),
      questionShare: fc.constant(0.3),
      k1: fc.constantFrom(0.01, 5),
      vectorShare: fc.constantFrom(0, 1),
      b: fc.constantFrom(0, 0.99),
      halfScore: fc.constantFrom(0.001, 10),
    },
    { requiredKeys: [] },
  )
  .map(resolveRecallTuning);

test('a recall that reads only promising memories returns the same as one that reads all', async () => {
  await fc.assert(
    fc.property(
      fc.array(change, { minLength: 1, maxLength: 400, size: 'max' }),
      fc.array(fc.tuple(anyCue, options, tuning), { minLength: 1, maxLength: 10, size: 'max' }),
      // Without columns, every tag names the members of its filter.
      fc.constantFrom(4, 4, 4, Infinity),
      (changes, recalls, holdersMin) => {
        const table = new MemoryTable(undefined, holdersMin);
        for (const { number, remove, content, embedding, ...fields } of changes) {
          const memory = memoryWith(`m${(number * 7) % 401}`, content, {
            ...fields,
            metadata: { user: number % 40 },
            ...(embedding && { embedding }),
          });
          if (!table.remove(memory.id) || !remove) table.add(memory);
        }
        for (const [asked, wanted, tuned] of recalls) {
          expect(recall(table, tuned, asked, wanted)).toEqual(recall(table, tuned, asked, wanted, true));
        }
      },
    ),
    { numRuns: cases(400) },
  );
});

test('among many equal matches, the same ids win as in a recall that reads all', async () => {
  const texts = fc.array(fc.constantFrom('tea cat dog', 'tea tea cat', 'tea cat'), { minLength: 1, maxLength: 2 });
  await fc.assert(
    fc.property(texts, fc.constantFrom(1, 7, 1_008), cue, options, tuning, (texts, step, asked, wanted, tuned) => {
      const table = new MemoryTable(undefined, 4);
      for (let number = 0; number < 1_009; number++) {
        const id = `m${String((number * step) % 1_009).padStart(4, '0')}`;
        table.add(memoryWith(id, texts[number % texts.length]!, { whenMs: number * 60_000 }));
      }
      expect(recall(table, tuned, asked, wanted)).toEqual(recall(table, tuned, asked, wanted, true));
    }),
  );
});

test('long posting lists, alone or beside columns, give the same result as a recall that reads all', async () => {
  for (const holdersMin of [Infinity, 2_000]) {
    const table = new MemoryTable(undefined, holdersMin);
    for (const [number, text] of (await fc.sample(sentence, { numRuns: cases(4_000), seed: 1 })).entries()) {
      const fields = { whenMs: number * 60_000, tags: number % 3 === 0 ? ['home'] : [] };
      // Bounds are closest to the matches where no word is repeated.
      const content = number % 100 === 0 ? text : [...new Set(text.split(' '))].join(' ');
      table.add(memoryWith(`m${(number * 7) % 4_001}`, content, fields));
    }
    await fc.assert(
      fc.property(cue, options, tuning, (asked, wanted, tuned) => {
        expect(recall(table, tuned, asked, wanted)).toEqual(recall(table, tuned, asked, wanted, true));
      }),
    );
  }
});
