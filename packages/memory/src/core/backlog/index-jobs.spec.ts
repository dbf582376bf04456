import { expect, test } from 'vitest';
import { longText } from '../../../test/long-texts.js';
import { updated, updateFor } from '../table/image-updates.js';
import { imageOf, readImage } from '../table/table-image.js';
import { TextIndex } from '../table/text-index.js';
import { IndexCopies } from './index-jobs.js';

test('a job without time ends within the analysis of a long text, but not among its postings', () => {
  const [copies, index] = [new IndexCopies(), new TextIndex(() => undefined)];
  const changes = [{ kind: 'add', ordinal: 0, content: longText('identifiers', 12_000), tags: [], fields: [] }];
  let { arrays } = imageOf(index);
  let update = updateFor([], imageOf(index));
  const termsWithPostings = [];
  for (let applied = 0; applied === 0; update = undefined) {
    const answer = copies.perform({ table: 1, update, changes }, () => false);
    arrays = updated(arrays, answer.update);
    readImage(index, { numbers: answer.update.numbers, arrays });
    const terms = Array.from({ length: index.vocabulary.end }, (_, term) => term);
    termsWithPostings.push(terms.filter((term) => index.postings.count(term) > 0).length);
    ({ applied } = answer);
  }
  expect(termsWithPostings.length).toBeGreaterThan(1);
  expect(termsWithPostings.filter(Boolean)).toEqual([index.vocabulary.size]);
});
