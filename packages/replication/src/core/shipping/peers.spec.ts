import { expect, test } from 'vitest';
import { CoreCluster, entryOf, id, messageIn } from '../../../test/core-cluster.js';
import { encodeMessage } from './codec.js';

test.each([
  ['a', { reason: 'same-node', ours: 'a on disk-a', theirs: 'a on disk-b' }],
  ['c', { reason: 'other-node', ours: 'b', theirs: 'c' }],
])('a node that answers at the address of b as %s is refused', (name, refusal) => {
  const cluster = new CoreCluster(['a', 'b']);
  cluster.onWire = (from, _to, bytes) => {
    const message = messageIn(bytes);
    return from === 'b' && message.kind === 'hello' ? encodeMessage({ ...message, nodeId: id(name) }) : bytes;
  };
  cluster.lead(entryOf(1, 'a', ['a', 'b']));
  expect(cluster.takeEffects('a', 'peer-refused')).toEqual([{ kind: 'peer-refused', peer: 'b', ...refusal }]);
  expect(cluster.members.get('b')!.log).toEqual([]);
});

test('a stream to the node itself is closed, and a failure to reach a forgotten peer is ignored', () => {
  const cluster = new CoreCluster(['a']);
  cluster.dispatch('a', { kind: 'stream-opened', peer: id('a'), stream: 9 });
  cluster.dispatch('a', { kind: 'stream-open-failed', peer: id('b') });
  expect(cluster.members.get('a')!.effects).toEqual([
    { kind: 'close-stream', stream: 9, reason: 'a stream to ourselves' },
  ]);
});
