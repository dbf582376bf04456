import { expect, test } from 'vitest';
import { alive, CallBench } from '../../../test/call-fixtures.js';
import { generationOfTests, id } from '../../../test/swim-fixtures.js';
import { firstCallStream as first } from './call-context.js';
import { decodeCallFrame, type CallMessage } from './frames.js';
import type { CallEffect } from './messages.js';

const large = 262_144;
const nothing = new Uint8Array(0);
const welcome = (name: string): CallMessage => ({ kind: 'welcome', name: id(name), generation: generationOfTests });
const request = (number: number, bytesLength = 0): CallMessage => ({
  kind: 'request',
  id: number,
  timeoutMs: 600_000,
  topic: '',
  bytes: new Uint8Array(bytesLength),
});

function told(effects: readonly CallEffect[]): string[] {
  return effects.map((effect) => {
    if (effect.kind === 'call-failed') return `${effect.call} ${effect.error.code}`;
    if (effect.kind === 'rejected') return effect.reason;
    if (effect.kind !== 'send-stream') return effect.kind;
    const { message } = decodeCallFrame(effect.bytes)!;
    if (message.kind === 'failure') return message.failure;
    return 'id' in message ? `${message.kind} ${message.id}` : message.kind;
  });
}

test('a caller sends no more than the member has read, and never sends what was cancelled meanwhile', () => {
  const a = new CallBench();
  for (let call = 1; call <= 7; call++) a.call(call, 'b', large);
  expect(told(a.receive(first, welcome('b')))).toEqual(['request 1', 'request 2', 'request 3', 'request 4']);
  expect(a.handle({ kind: 'cancel', call: 5 })).toEqual([]);
  expect(told(a.receive(first, { kind: 'credit' }, large))).toEqual(['request 6']);
});

test('an answer counts although the news that its member has left arrives first', () => {
  const a = new CallBench({ callsPerConnectionMax: 1 });
  for (const call of [1, 2]) a.call(call, 'b');
  a.receive(first, welcome('b'));
  expect(told(a.handle({ kind: 'member-changed', member: { ...alive('b'), state: 'left' } }))).toEqual([
    '2 unavailable',
  ]);
  expect(told(a.receive(first, { kind: 'answer', id: 1, bytes: nothing }))).toEqual(['call-answered']);
});

test('calls beyond the limit of a connection wait for an answer', () => {
  const a = new CallBench({ callsPerConnectionMax: 1 });
  for (const call of [1, 2]) a.call(call, 'b');
  expect(told(a.receive(first, welcome('b')))).toEqual(['request 1']);
  expect(told(a.receive(first, { kind: 'answer', id: 1, bytes: nothing }))).toEqual(['call-answered', 'request 2']);
});

test.each([
  { callsPerMemberMax: 1, callsMax: 2 },
  { bytesPerMemberMax: 10, bytesMax: 20 },
])('a stuck member leaves room for another, within the limit of the node: %o', (limits) => {
  const a = new CallBench(limits);
  const calls = ['b', 'b', 'c', 'd'].flatMap((to, index) => a.call(index + 1, to, 10));
  expect(told(calls)).toEqual(['open-stream', '2 overloaded', 'open-stream', '4 overloaded']);
  a.receive(first, welcome('b'));
  a.handle({ kind: 'stream-closed', stream: first, reason: 'reset' });
  expect(told(a.call(5, 'd', 10))).toEqual(['open-stream']);
});

test('at the limit of connections a call waits until one is idle, and takes its place', () => {
  const a = new CallBench({ connectionsMax: 1 });
  a.call(1, 'b');
  a.receive(first, welcome('b'));
  expect(a.call(2, 'c')).toEqual([]);
  const effects = a.receive(first, { kind: 'answer', id: 1, bytes: nothing });
  expect(told(effects)).toEqual(['call-answered', 'close-stream', 'open-stream']);
});

test('a call fails when no route has responded to its hello in time', () => {
  const a = new CallBench();
  a.call(1, 'c');
  expect(told(a.advance(4_999))).not.toContain('1 unavailable');
  expect(told(a.advance(1))).toContain('1 unavailable');
});

test('a connection that stays silent after a cancel is given up', () => {
  const a = new CallBench();
  for (const call of [2, 3]) a.call(call, 'b');
  a.receive(first, welcome('b'));
  expect(told(a.handle({ kind: 'cancel', call: 2 }))).toEqual(['cancel 2']);
  expect(told(a.advance(10_000))).toEqual(['3 unavailable', 'close-stream']);
});

test.each([{ callsMax: 1 }, { bytesMax: 10 }])('a member refuses requests beyond %o until there is room', (limits) => {
  const a = new CallBench(limits);
  a.hello(-1, 'b');
  expect(told([1, 2].flatMap((number) => a.receive(-1, request(number, 10))))).toEqual(['run-handler', 'busy']);
  expect(told(a.receive(-1, { kind: 'cancel', id: 1 }))).toEqual(['abort-handler', 'credit']);
  expect(told(a.receive(-1, request(3, 10)))).toEqual(['run-handler']);
});

test('answers for a caller that does not read wait, within a limit', () => {
  const a = new CallBench({ bytesMax: large });
  a.hello(-1, 'b');
  const runs = [1, 2, 3, 4, 5, 6];
  for (const run of runs) a.receive(-1, request(run));
  const sent = runs.flatMap((run) => a.handle({ kind: 'handler-returned', run, bytes: new Uint8Array(large) }));
  expect(told(sent)).toEqual(['answer 1', 'answer 2', 'answer 3', 'answer 4']);
  expect(told(a.receive(-1, { kind: 'credit' }, 4 * large))).toEqual(['answer 5', 'answer-dropped']);
});

test('a member refuses connections beyond its limit, and closes those that their callers abandoned', () => {
  const a = new CallBench({ connectionsMax: 1 });
  expect(told([...a.hello(-1, 'b'), ...a.hello(-2, 'c')])).toEqual(['welcome', 'busy', 'close-stream']);
  expect(told(a.advance(60_000))).toEqual(['close-stream']);
  expect(told(a.hello(-3, 'c'))).toEqual(['welcome']);
});

test.each([
  ['repeats a request', 2, 1],
  ['exceeds the limit of its connection', 1, 2],
])('a caller that %s is cut off', (_, callsPerConnectionMax, number) => {
  const a = new CallBench({ callsPerConnectionMax });
  a.hello(-1, 'b');
  a.receive(-1, request(1));
  expect(told(a.receive(-1, request(number)))).toEqual(['bad-message', 'abort-handler', 'close-stream']);
});

test('a message is delivered and acknowledged without a handler, and one that is not acknowledged is unavailable', () => {
  const a = new CallBench();
  a.hello(-1, 'b');
  const effects = a.receive(-1, { kind: 'message', id: 1, bytes: Uint8Array.of(7) });
  expect(told(effects)).toEqual(['message-received', 'answer 1']);
  expect(effects[0]).toMatchObject({ from: 'b', bytes: Buffer.of(7) });

  a.handle({ kind: 'call', call: 1, to: id('b'), topic: undefined, bytes: nothing, timeoutMs: 100 });
  expect(told(a.receive(first, welcome('b')))).toEqual(['message 1']);
  expect([told(a.advance(99)), told(a.advance(1))]).toEqual([[], ['1 unavailable', 'cancel 1']]);
});

test('a reader grants credit when it has read a quarter of the window', () => {
  const a = new CallBench();
  a.hello(-1, 'b');
  expect(told(a.receive(-1, request(1, large - 200)))).toEqual(['run-handler']);
  const effects = a.receive(-1, request(2, 43));
  expect(told(effects)).toEqual(['credit', 'run-handler']);
  expect(decodeCallFrame(effects[0].bytes)!.credit).toBe(large);
  expect(told(a.receive(-1, request(3)))).toEqual(['run-handler']);
});

test('a second cancel gives a silent member no more time', () => {
  const a = new CallBench();
  for (const call of [1, 2, 3]) a.call(call, 'b');
  a.receive(first, welcome('b'));
  a.handle({ kind: 'cancel', call: 1 });
  expect(told(a.advance(9_999))).toEqual(['cancel 0']);
  a.handle({ kind: 'cancel', call: 2 });
  expect(told(a.advance(1))).toEqual(['3 unavailable', 'close-stream']);
});

test.each<[string, CallMessage[], number, string[]]>([
  ['a refusal', [{ kind: 'failure', id: 0, failure: 'busy', text: '' }], 0, ['1 overloaded']],
  ['no welcome', [{ kind: 'credit' }], 0, ['misplaced', '1 unavailable']],
  ['the welcome of another member', [welcome('c')], 0, ['1 unavailable']],
  [
    'the welcome of a later process',
    [{ ...welcome('b'), generation: generationOfTests + 1 }],
    0,
    ['restart-seen', '1 unavailable'],
  ],
  ['a request', [welcome('b'), request(1)], 0, ['misplaced', '1 unavailable']],
  ['credit for more than was sent', [welcome('b'), { kind: 'credit' }], 1_000, ['bad-message', '1 unavailable']],
])('a caller that gets %s closes the connection, and ignores what follows', (_name, messages, credit, expected) => {
  const a = new CallBench();
  a.call(1, 'b');
  for (const message of messages.slice(0, -1)) a.receive(first, message);
  const effects = a.receive(first, messages.at(-1)!, credit);
  expect(told(effects)).toEqual([...expected, 'close-stream']);
  expect(effects.at(-2)).toMatchObject({ mayHaveRun: messages.length > 1 });
  expect([a.receive(first, welcome('b')), a.handle({ kind: 'stream-closed', stream: first, reason: '' })]).toEqual([
    [],
    [],
  ]);
});

test('a responder that gets an answer closes the connection, and ignores what follows', () => {
  const a = new CallBench();
  a.hello(-1, 'b');
  a.receive(-1, request(1));
  expect(told(a.receive(-1, { kind: 'answer', id: 2, bytes: nothing }))).toEqual([
    'misplaced',
    'abort-handler',
    'close-stream',
  ]);
  expect([a.receive(-1, request(3)), a.handle({ kind: 'handler-returned', run: 1, bytes: nothing })]).toEqual([[], []]);
});
