/** What a sender knows of a member belongs to one process of that member. */
import { instant, plusMs, Random, wake } from '@engram/kernel';
import { expect, test } from 'vitest';
import { alive } from '../../../test/call-fixtures.js';
import { CoreHarness } from '../../../test/swim-fixtures.js';
import { BroadcastCore } from './broadcast-core.js';

/** A sender with one member. Each call returns the effects that it causes. */
function sender() {
  const core = new BroadcastCore(CoreHarness.joined([]).core, Random.fromSeed(1));
  let now = instant(0);
  return {
    sees: (generation) =>
      core.handle({ kind: 'member-changed', member: { ...alive('b'), generation }, isForgotten: false }, now),
    broadcasts: (topic) => core.handle({ kind: 'broadcast', topic, bytes: new Uint8Array(0) }, now),
    gets: (receipt, [{ id }]) => core.handle({ kind: 'batch-finished', id, receipt }, now),
    waits(ms) {
      now = plusMs(now, ms);
      return core.handle(wake, now);
    },
  };
}

const topicsIn = (effects) => effects.flatMap(({ batch }) => batch.broadcasts.map(({ topic }) => topic));

test('the next process of a member gets batches under its own generation, while one for its predecessor is unanswered', () => {
  const node = sender();
  node.sees(1);
  node.broadcasts('news');
  expect(node.sees(2)).toMatchObject([{ kind: 'send-batch', batch: { generation: 2 } }]);
});

test('the next process of a member gets what was broadcast since it joined, and nothing older', () => {
  const node = sender();
  node.sees(1);
  node.gets({ joinedAgoMs: 1 }, node.broadcasts('before the restart'));
  node.waits(100);
  node.broadcasts('after the restart');
  const question = node.sees(2);
  expect(topicsIn(node.gets({ joinedAgoMs: 50 }, question))).toEqual(['after the restart']);
});

test('a late receipt of the earlier process acknowledges nothing for the next one', () => {
  const node = sender();
  node.sees(1);
  const forEarlier = node.gets({ joinedAgoMs: 1 }, node.broadcasts('news'));
  const question = node.sees(2);
  node.gets({ joinedAgoMs: 1 }, forEarlier);
  expect(topicsIn(node.gets({ joinedAgoMs: 1 }, question))).toEqual(['news']);
});

test('a member that took only gossip is offered batches again after a restart, which may have upgraded it', () => {
  const node = sender();
  node.sees(1);
  node.gets('gossip-only', node.broadcasts('news'));
  expect(node.sees(2)).toMatchObject([{ kind: 'send-batch' }]);
});
