import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { AdminDispatcher } from './admin-dispatcher.js';

const map = mapOf([...'abcde'], [placed('a', ['b', 'c'])]);
map.roster[4].state = 'draining';
const done = (changed) => ({ kind: 'done', changed });
const refused = (words, code = 'precondition_failed') =>
  expect.objectContaining({ kind: 'refused', code, message: expect.stringContaining(words) });

function effectsOf(command, { dead = '', declining = '', pending = 0 } = {}) {
  const effects = [];
  new AdminDispatcher(
    {},
    {
      coordinator: { pending, read: () => effects.push('read') },
      isAlive: (id) => !dead.includes(id),
      declines: (id) => id === declining,
      handOver: (_, partition, from, to) => effects.push([partition, from, to]),
      planMoves: () => effects.push('plan'),
      answer: (_, answer) => effects.push(answer),
    },
  ).dispatch(1, command, map, 0);
  return effects;
}

test.each([
  [{ to: 'b' }, {}, [[0, 'a', 'b'], done(true)]],
  [{}, { dead: 'b' }, [[0, 'a', undefined], done(true)]],
  [{ to: 'a' }, {}, [done(false)]],
  [{ partition: 1 }, {}, [refused('from 0 to 0', 'invalid_argument')]],
  [{ to: 'x' }, {}, [refused('no node "x"', 'node_not_found')]],
  [{ to: 'd' }, {}, [refused('holds no copy of partition 0; a, b, c do')]],
  [{ to: 'e' }, {}, [refused('is draining')]],
  [{ to: 'b' }, { declining: 'b' }, [refused('takes no writes')]],
  [{ to: 'b' }, { dead: 'b' }, [refused('"b" is not alive')]],
  [{ to: 'b' }, { dead: 'a' }, [refused('unavailable for a handover')]],
  [{}, { dead: 'bc' }, [refused('no replica of partition 0 is alive')]],
])('a promotion %j with %j hands over, or says why not', (command, given, expected) => {
  expect(effectsOf({ kind: 'promote', partition: 0, ...command }, given)).toEqual(expected);
});

test('a request for moves is passed on, and answered at once', () => {
  expect(effectsOf({ kind: 'plan-moves' })).toEqual(['plan', done(true)]);
});

test('at most 64 reads of the map wait', () => {
  expect([63, 64].flatMap((pending) => effectsOf({ kind: 'read-map' }, { pending }))).toEqual([
    'read',
    refused('64 reads', 'overloaded'),
  ]);
});
