import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { alive } from '../../../test/call-fixtures.js';
import { addressOf, cluster, CoreHarness, identity } from '../../../test/swim-fixtures.js';
import { bucketCount } from '../../core/membership/digest.js';
import { resolveSwimOptions } from '../../core/options.js';
import { encodePacket, packetHeader } from '../../core/transport/codec.js';
import { OlderMembers } from './older-members.js';

/** The test responds for the member `b`. `released-broadcasts.spec.ts` has the built releases. */
function beside() {
  const view = { b: alive('b') };
  const questions = [];
  const found = [];
  const older = new OlderMembers({
    cluster,
    core: { member: (name) => view[name], options: resolveSwimOptions({}) },
    call: () =>
      new Promise((resolve, reject) =>
        questions.push((code) => (code ? reject(new EngramError(code, '')) : resolve())),
      ),
    onFound: ({ id }) => found.push(id),
  });
  const seeFrame = () => older.seeFrame(encodePacket(packetHeader(cluster), { from: view.b, messages: [] }));
  const restart = () => (view.b = { ...view.b, generation: view.b.generation + 1 });
  return { older, view, questions, found, seeFrame, restart };
}

test.each([
  ['has no handler for broadcasts is refused, and asked once', 'route_not_found', ['b'], 1],
  ['responds is asked once', undefined, [], 1],
  ['runs the core alone is asked once', 'precondition_failed', [], 1],
  ['is silent is asked again', 'deadline_exceeded', [], 2],
])('a member that %s', async (_, code, refused, asked) => {
  const { older, questions, found, seeFrame } = beside();
  seeFrame();
  seeFrame();
  const check = older.check().catch((error) => error.details.member);
  questions[0](code);
  expect([await check, found]).toEqual([refused[0], refused]);
  seeFrame();
  expect(questions).toHaveLength(asked);
});

test.each([
  ['has restarted', { generation: alive('b').generation + 1 }, false],
  ['has left, and returns with the same generation', { state: 'left' }, false],
  ['runs at another address', { address: 'elsewhere:1' }, false],
  ['was only suspected', { state: 'suspect' }, true],
])('the refusal of a member that %s', async (_, change, isKept) => {
  const { older, view, questions, seeFrame } = beside();
  seeFrame();
  questions[0]('route_not_found');
  expect(await older.isOlder('b')).toBe(true);
  older.memberChanged({ kind: 'member-updated', member: { ...view.b, ...change } });
  expect(older.has('b')).toBe(isKept);
  seeFrame();
  expect(questions).toHaveLength(isKept ? 1 : 2);
});

test('a response of the previous process says nothing about the next', async () => {
  const { older, questions, found, restart } = beside();
  const outcome = older.isOlder('b');
  restart();
  questions[0]('route_not_found');
  await expect(outcome).rejects.toThrow();
  expect(found).toEqual([]);
});

test('the frames of this release cause no question, before and after a join', () => {
  const { older, questions } = beside();
  const b = new CoreHarness({}, 'b');
  const sync = { kind: 'sync-buckets', fingerprints: new Array(bucketCount).fill(0) };
  const effects = [b.frame(-1, identity('a'), sync), b.dispatch({ kind: 'join', request: 1, seeds: [addressOf('a')] })];
  const frames = effects.flat().filter(({ kind }) => kind === 'send-stream' || kind === 'open-stream');
  for (const { bytes } of frames) older.seeFrame(bytes);
  expect([frames.length, questions.length]).toEqual([2, 0]);
});
