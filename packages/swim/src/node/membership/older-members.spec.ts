import { expect, test } from 'vitest';
import { alive } from '../../../test/call-fixtures.js';
import { addressOf, claim, cluster, clusterHeader, CoreHarness, identity } from '../../../test/swim-fixtures.js';
import { bucketCount } from '../../core/membership/digest.js';
import { resolveSwimOptions } from '../../core/options.js';
import { encodeOpening, ownOpening } from '../../core/requests/hello.js';
import { encodePacket } from '../../core/transport/codec.js';
import { OlderMembers } from './older-members.js';

const header = clusterHeader('ours');
const sync = { kind: 'sync-buckets', fingerprints: new Array(bucketCount).fill(0) };

/** The beginning of a full sync of `b`, with the short count. `released-broadcasts.spec.ts` has the built releases. */
function olderFrame({ generation = alive('b').generation, address = alive('b').address, clusterId = 'ours' } = {}) {
  const messages = [claim('b', 'alive', { generation, address }), sync];
  return encodePacket(clusterHeader(clusterId), { from: identity('b', 0, generation), messages });
}

function beside() {
  const view = { b: alive('b') };
  const refused = [];
  const older = new OlderMembers({
    cluster,
    core: { clusterId: 'ours', member: (name) => view[name], options: resolveSwimOptions({}) },
    onRefused: ({ id }) => refused.push(id),
  });
  return { older, view, refused };
}

test('a member that sends its view with the short count is refused once, by name and with the way out', () => {
  const { older, refused } = beside();
  older.seeFrame(olderFrame());
  older.seeFrame(olderFrame());
  expect(refused).toEqual(['b']);
  expect(() => older.check()).toThrow(/^b at .* before 0\.8\.0/);
  expect(older.refusalOf('b').hint).toContain('Upgrade all members to 0.9.0 first');
});

test.each([
  ['generation', { generation: alive('b').generation - 1 }],
  ['address', { address: 'elsewhere:1' }],
  ['cluster id', { clusterId: 'theirs' }],
])('a member is not refused for an older process of its name with another %s', (_, other) => {
  const { older, refused } = beside();
  older.seeFrame(olderFrame(other));
  expect(refused).toEqual([]);
});

test.each([
  ['has restarted', { generation: alive('b').generation + 1 }, false],
  ['has left, and returns with the same generation', { state: 'left' }, false],
  ['runs at another address', { address: 'elsewhere:1' }, false],
  ['was only suspected', { state: 'suspect' }, true],
])('the refusal of a member that %s', (_, change, isKept) => {
  const { older, view } = beside();
  older.seeFrame(olderFrame());
  older.memberChanged({ kind: 'member-updated', member: { ...view.b, ...change } });
  expect(older.has('b')).toBe(isKept);
});

test('no frame of this release causes a refusal, although an opening has the short count', () => {
  const { older, view, refused } = beside();
  const b = new CoreHarness({}, 'b');
  view.b = b.core.self();
  const effects = [
    b.frame(-1, identity('a'), sync),
    b.dispatch({ kind: 'join', request: 1, seeds: [addressOf('a')] }),
    b.frame(-2, identity('a'), sync),
  ];
  const frames = effects.flat().filter(({ kind }) => kind === 'send-stream' || kind === 'open-stream');
  for (const { bytes } of frames) older.seeFrame(bytes);
  const context = { header, membership: b.core };
  for (const kind of ['hello', 'callback', 'tunnel'])
    older.seeFrame(encodeOpening(context, ownOpening(context, kind, 'a'), true));
  expect([frames.length, refused]).toEqual([3, []]);
});
