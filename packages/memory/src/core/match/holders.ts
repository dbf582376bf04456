import type { MemoryTable } from '../memory-table.js';
import { OrdinalSet } from '../ordinal-set.js';
import { ordinalIn } from '../postings/postings.js';
import type { FieldTest } from './match.js';

/** The memories that have one of the fields that a test names, or one in its range. */
export function holdersOf({ vocabulary, postings, ordinalsEnd }: MemoryTable, test: FieldTest): OrdinalSet {
  const terms =
    test.kind === 'range'
      ? vocabulary.fieldsIn(test.prefixes, test.range)
      : test.fields.flatMap((field) => vocabulary.find('field', field) ?? []);
  const holders = new OrdinalSet();
  const total = terms.reduce((sum, term) => sum + postings.count(term), 0);
  holders.begin(ordinalsEnd, Math.min(total, ordinalsEnd));
  const add = (words: Uint32Array, from: number, to: number): void => {
    for (let at = from; at < to; at++) if (!holders.has(ordinalIn(words[at]!))) holders.add(ordinalIn(words[at]!));
  };
  for (const term of terms) {
    if (postings.column(term) === undefined) postings.eachRun(term, add);
    else add(postings.of(term), 0, postings.count(term));
  }
  return holders;
}
