import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../test/maps.js';
import { externalVoter } from './coordinator.js';
import { splitStatus, type SplitFacts } from './split-status.js';

const nodes = ['n1', 'n2', 'n3', 'n4'];
const map = mapOf(nodes, [placed('n1', ['n2', 'n3']), placed('n2', ['n1', 'n3']), placed('n3', ['n2', 'n4'])]);

/** The status of n1, which hears all nodes but these. */
function statusOf(silent: readonly string[], more: Partial<SplitFacts> = {}) {
  return splitStatus({
    self: node('n1'),
    map,
    isInMinorityMode: false,
    hasMajority: true,
    leads: (partition) => partition === 0,
    hears: (id) => !silent.includes(id),
    hasLeft: () => false,
    mayBeProvisional: () => false,
    ...more,
  });
}
const cutOff: Partial<SplitFacts> = { hasMajority: false, leads: () => false };

test('a node that hears everybody takes writes, and nothing differs', () => {
  expect(statusOf([])).toEqual({
    isPartitioned: false,
    isMajority: true,
    mode: 'read_write',
    writableShare: 1,
    isInMinorityMode: false,
    unheard: [],
    exceptions: [],
  });
});

test('an external coordinator that is away is no split of the network between the nodes', () => {
  const outside = { ...cutOff, map: { ...map, voters: [externalVoter] } };
  expect(statusOf([], outside)).toMatchObject({ isPartitioned: false, mode: 'read_only' });
  expect(statusOf(['n2'], outside).isPartitioned).toBe(true);
});

test('on the side of the majority, the partitions differ whose primary or quorum is on the other side', () => {
  expect(statusOf(['n3', 'n2'])).toMatchObject({
    isPartitioned: true,
    isMajority: true,
    mode: 'read_write',
    unheard: ['n2', 'n3'],
    exceptions: [
      { partition: 0, primary: 'n1', mode: 'read_only', obstacle: 'no_quorum' },
      { partition: 1, primary: 'n2', mode: 'read_only', obstacle: 'primary_unheard' },
      { partition: 2, primary: 'n3', mode: 'read_only', obstacle: 'primary_unheard' },
    ],
  });
});

test('the writable share leaves out the partitions whose primary or quorum is on the other side', () => {
  expect(statusOf(['n3']).writableShare).toBe(2 / 3);
});

test('a replica that cannot write counts toward no quorum', () => {
  expect(statusOf(['n3'], { cannotWrite: (id) => id === 'n2' }).writableShare).toBe(0);
});

test('without a majority a node takes no writes, except provisional ones where the policy allows them', () => {
  const others = ['n2', 'n3', 'n4'];
  expect(statusOf(others, cutOff)).toMatchObject({ isMajority: false, mode: 'read_only', exceptions: [] });
  expect(statusOf(others, { ...cutOff, mayBeProvisional: () => true })).toMatchObject({ exceptions: [] });
  expect(statusOf(others, { ...cutOff, mayBeProvisional: (partition) => partition < 2 })).toMatchObject({
    mode: 'provisional',
    exceptions: [{ partition: 2, mode: 'read_only', obstacle: 'no_majority' }],
  });
});

test('in minority mode it takes none at all, and the partitions differ to which it cannot forward writes', () => {
  const isInMinorityMode = true;
  const moved = mapOf(nodes, [placed('n2', ['n1', 'n3']), placed('n3', ['n2', 'n4'])]);
  expect(statusOf([], { isInMinorityMode, map: moved })).toMatchObject({ mode: 'read_only', exceptions: [] });
  expect(statusOf(['n3'], { isInMinorityMode, map: moved, mayBeProvisional: () => true })).toMatchObject({
    mode: 'read_only',
    exceptions: [{ partition: 1, mode: 'read_only', obstacle: 'primary_unheard' }],
  });
});

test('a node that has said goodbye is no sign of a split, and one that has heard no map yet is cut off', () => {
  expect(statusOf(['n4'], { hasLeft: (id) => id === 'n4' })).toMatchObject({ isPartitioned: false, unheard: [] });
  expect(statusOf([], { map: undefined })).toMatchObject({ isPartitioned: true, isMajority: false, mode: 'read_only' });
});
