import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { SteppedClock } from '../../../test/stand-ins.js';
import { FullDiskWrites } from './full-disk-writes.js';
import { diskIsFull, diskIsLow, lacksDescriptors } from './room-watch.js';

const disks = {
  full: { reason: diskIsFull, cannotWrite: true },
  low: { reason: diskIsLow },
  starved: { reason: lacksDescriptors, cannotWrite: true },
  failed: { reason: 'its log has failed', cannotWrite: true },
};

/** `a` is the primary of `b` and `c`, whose disks are in the given states. */
function primary(states, ports = {}) {
  const clock = new SteppedClock();
  const core = {
    map: mapOf([...'abc'], [placed('a', [...'bc'])]),
    lackOfRoomOf: (id) => disks[states[id]],
    mustHandOver: () => states.a === 'full' && core.map.table[0].primary === 'a',
  };
  const writes = new FullDiskWrites({
    self: 'a',
    clock,
    room: { fits: () => states.a === undefined },
    isAlive: (id) => states[id] !== 'dead',
    core: () => core,
    mapChanged: async (ms) => clock.advance(ms),
    ...ports,
  });
  const write = (level, addsData) =>
    writes
      .run([{ partition: 0, addsData, payload: Buffer.of(1) }], level, async () => 'written')
      .catch(({ code }) => code);
  return { writes, write, core, clock };
}

test.each([
  [{ a: 'low' }, 'local', 'disk_full', 'written'],
  [{ b: 'full' }, 'replica', 'written', 'written'],
  [{ b: 'full' }, 'quorum', 'written', 'written'],
  [{ b: 'full' }, 'all', 'disk_full', 'disk_full'],
  [{ b: 'failed' }, 'all', 'log_failed', 'log_failed'],
  [{ b: 'starved' }, 'all', 'overloaded', 'overloaded'],
  [{ b: 'full', c: 'low' }, 'local', 'written', 'written'],
  [{ b: 'full', c: 'low' }, 'replica', 'disk_full', 'written'],
  [{ b: 'full', c: 'low' }, 'quorum', 'disk_full', 'written'],
])('with the disks %j and ack=%s, new data ends as %s, and a delete as %s', async (states, level, ...expected) => {
  const { write } = primary(states);
  expect([await write(level, true), await write(level, false)]).toEqual(expected);
});

test('a full primary waits three seconds for a successor to send the caller to', async () => {
  const alone = primary({ a: 'full' });
  expect([await alone.write('local', false), alone.clock.ms]).toEqual(['disk_full', 3_000]);
  const { write, core } = primary({ a: 'full' }, { mapChanged: async () => (core.map.table = [placed('b', ['a'])]) });
  expect(await write('local', false)).toBe('not_primary');
});

test.each([
  [{}, true, false],
  [{ b: 'low' }, false, false],
  [{ b: 'full' }, false, true],
  [{ b: 'dead' }, false, true],
])('beside %j, a node can be spared: %s, and is needed for a quorum: %s', (states, ...expected) => {
  const { writes } = primary(states);
  expect([writes.canBeSpared(), writes.isNeededForQuorum()]).toEqual(expected);
});
