import { expect, test } from 'vitest';
import { CoreCluster, entryOf } from '../../../test/core-cluster.js';

const names = ['a', 'b'];

/** The primary loses entries that `b` has, and appends others in the same epoch before they meet. */
function differencesAfter(lost: number, appended: number): readonly number[] {
  const cluster = new CoreCluster(names, { options: { ringEntries: 16 } });
  let request = 0;
  const append = (count: number): void => {
    for (let done = 0; done < count; done++) cluster.append('a', ++request, 'entry', 'local');
  };
  cluster.lead(entryOf(1, 'a', names));
  append(1 + lost);
  const a = cluster.members.get('a')!;
  a.log.length -= lost;
  a.next -= lost;
  cluster.pause = (_, { kind }) => kind === 'open-stream';
  for (const name of names) cluster.restart(name);
  cluster.lead(entryOf(1, 'a', names));
  append(appended);
  cluster.release();
  cluster.advance(1_000);
  if (cluster.takeEffects('a', 'fenced-by-epoch').length > 0) cluster.lead(entryOf(2, 'a', names));
  return cluster.takeEffects('a', 'corrupt-entry').flatMap(({ differs, seq }) => (differs ? [seq] : []));
}

test.for([
  { lost: 3, appended: 3, at: [5] },
  { lost: 3, appended: 9, at: [5] },
  { lost: 3, appended: 300, at: [5] },
  { lost: 9, appended: 3, at: [5] },
  { lost: 9, appended: 0, at: [] },
  { lost: 0, appended: 300, at: [] },
])('$lost lost and $appended new entries differ at $at', ({ lost, appended, at }) => {
  expect(differencesAfter(lost, appended)).toEqual(at);
});
