/** What a broken node or a later release may send. It must change nothing, and stop nobody. */
import { utf8Encode, type NodeId, type Random } from '@engram/kernel';
import { encodeFormationMessage } from '../../../src/core/index.js';
import type { ReplicatingNode } from '../../../src/node/replicating-node.js';

const granted = { kind: 'granted', attempt: 1, storageId: 'a', mapEpoch: 1, unknownForMs: 0 };
const bodies = [
  '',
  '{',
  '[]',
  '\x01\x01',
  ' '.repeat(70_000),
  ...[
    { kind: 'other', attempt: 1 },
    { ...granted, others: [null] },
    { kind: 'renew', attempt: 0, mapEpoch: 2 ** 50 },
  ].map((fields) => JSON.stringify(fields)),
];
const formationKinds = ['prepare', 'promise', 'accept', 'accepted', 'refuse', 'decline', 'decided', 'other'];

export async function sendUnreadable(
  { id, driver, peers }: ReplicatingNode,
  to: NodeId,
  random: Random,
): Promise<void> {
  if (to === id) return;
  driver.links.sendControl(to, utf8Encode(String.fromCharCode(1 + random.below(10)) + random.pick(bodies)));
  const sound = encodeFormationMessage({ kind: 'accepted', ballot: { round: 1, node: id } });
  const words = Buffer.from(sound).toString().replace('accepted', random.pick(formationKinds)).split(' ');
  words[random.below(words.length + 3)] = random.pick(['?', '3', '?'.repeat(600)]);
  await peers.swim.send(to, utf8Encode(words.filter(Boolean).join(' ')));
}
