import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { agreement, Evidence, higherConfidence, keepBoth, lastWrite, manual, merged, type Dot } from '../index.js';

interface Guess {
  readonly city: string;
  readonly confidence: number;
}
const first = Evidence.empty<Guess>().write('one', { city: 'Bonn', confidence: 0.9 }, 1);
const second = Evidence.empty<Guess>().write('two', { city: 'Berlin', confidence: 0.6 }, 2);
const third = Evidence.empty<Guess>().write('three', { city: 'Berlin', confidence: 0.7 }, 3);
const current = first.merge(second).merge(third).current();

test('views show the same evidence in different ways', () => {
  expect(keepBoth(current).map(({ city }) => city)).toEqual(['Bonn', 'Berlin', 'Berlin']);
  expect(lastWrite(current)?.confidence).toBe(0.7);
  expect(higherConfidence<Guess>(({ confidence }) => confidence)(current)?.city).toBe('Bonn');
  expect(
    merged<Guess>((a, b) => ({ city: `${a.city}, ${b.city}`, confidence: Math.min(a.confidence, b.confidence) }))(
      current,
    ),
  ).toEqual({ city: 'Bonn, Berlin, Berlin', confidence: 0.6 });
  for (const view of [lastWrite, merged<Guess>((a) => a), higherConfidence<Guess>(() => 1)])
    expect(view([])).toBeUndefined();
});

test('a decision is followed until it is taken back, or until its value is outdated', () => {
  const bonn = current[0]!.dot;
  const decided = Evidence.empty<Dot>().write('anna', bonn, 5);
  expect(manual(decided, lastWrite<Guess>)(current)?.city).toBe('Bonn');

  const undone = decided.retract('anna', decided.current()[0]!.dot);
  expect(manual(undone, lastWrite<Guess>)(current)?.city).toBe('Berlin');

  const later = first.merge(second).write('four', { city: 'Ulm', confidence: 1 }, 9).current();
  expect(manual(decided, lastWrite<Guess>)(later)?.city).toBe('Ulm');
});

test('confidence falls with disagreement, and not with the number of exchanges', () => {
  const byCity = ({ city }: Guess): string => city;
  expect(agreement(current, byCity)).toBeCloseTo(2 / 3);
  const exchanged = Array.from({ length: 50 }).reduce<Evidence<Guess>>(
    (state) => state.merge(first).merge(third).merge(state),
    first.merge(second).merge(third),
  );
  expect(agreement(exchanged.current(), byCity)).toBeCloseTo(2 / 3);
  expect(agreement([], byCity)).toBe(1);
});

test('a write replaces what its writer knew, and a withdrawal brings nothing back', () => {
  const both = first.merge(second);
  const settled = both.write('one', { city: 'Köln', confidence: 1 }, 3);
  expect(settled.merge(both).current()).toHaveLength(1);
  expect(settled.retract('one', settled.current()[0]!.dot).current()).toEqual([]);
  expect(() => first.retract('one', { actor: 'nobody', counter: 1 })).toThrow('is not known here');
});

test('equal values agree in any order of their keys', () => {
  const same = Evidence.empty<Guess>().write('two', { confidence: 0.9, city: 'Bonn' }, 2);
  expect(agreement(first.merge(same).current())).toBe(1);
});

test.each(someOf([200, 200_000]))('agreement takes %i different values', (length) => {
  const entries = Array.from({ length }, (_, value) => ({ value }));
  expect(agreement(entries as never, String)).toBe(1 / length);
});
