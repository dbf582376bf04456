/** What the member `a` does for the dialers of others. */
import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { alive, CallBench } from '../../../test/call-fixtures.js';
import { addressOf, cluster, header, id, identity, packetOf } from '../../../test/swim-fixtures.js';
import { encodePacket } from '../transport/codec.js';
import { openingToken } from '../transport/wire.js';
import { CallContext, firstCallStream as first } from './call-context.js';
import { encodeCallbackRequest, encodeOpening, ownOpening } from './hello.js';

const b = new CallContext({
  cluster,
  membership: { self: () => alive('b'), member: alive },
  random: Random.fromSeed(1),
});
const openingOfB = (kind, target) => encodeOpening(b, ownOpening(b, kind, id(target)), true);
const kinds = (effects) => effects.map(({ kind }) => kind);

const open = (a, kind, stream, token = 0) =>
  a.handle({
    kind: 'stream-opened',
    stream,
    from: addressOf('b'),
    opening: { kind, from: identity('b'), target: id('a'), token },
  });
const frame = (a, stream, bytes) => a.handle({ kind: 'stream-received', stream, bytes });
const askForCallback = (a, token, target = 'a') =>
  a.handle({ kind: 'datagram-received', bytes: encodeCallbackRequest(b, id(target), token) });

function tunnelToC() {
  const a = new CallBench();
  open(a, 'tunnel', -1);
  frame(a, -1, openingOfB('hello', 'c'));
  frame(a, first, Uint8Array.of(1));
  return a;
}

test('a relay passes frames on unchanged, in both directions', () => {
  const a = tunnelToC();
  expect(frame(a, -1, Uint8Array.of(2))).toEqual([{ kind: 'send-stream', stream: first, bytes: Uint8Array.of(2) }]);
  expect(frame(a, first, Uint8Array.of(3))).toEqual([{ kind: 'send-stream', stream: -1, bytes: Uint8Array.of(3) }]);
});

test('a relay closes a tunnel that both ends have abandoned', () => {
  expect(kinds(tunnelToC().advance(60_000))).toEqual(['close-stream', 'close-stream']);
});

test('a relay refuses tunnels beyond its limit', () => {
  const a = new CallBench({ tunnelsMax: 1 });
  open(a, 'tunnel', -1);
  expect(open(a, 'tunnel', -2)).toEqual([{ kind: 'close-stream', stream: -2 }]);
});

test.each([
  ['another tunnel', openingOfB('tunnel', 'c')],
  ['the relay itself', openingOfB('hello', 'a')],
  ['no member', Uint8Array.of(1, 2, 3)],
])('a tunnel that leads to %s is closed', (_, bytes) => {
  const a = new CallBench();
  open(a, 'tunnel', -1);
  expect(frame(a, -1, bytes)).toEqual([{ kind: 'close-stream', stream: -1 }]);
});

test('a member dials back once for a request that is repeated', () => {
  const a = new CallBench();
  const effects = [7, 7].flatMap((token) => askForCallback(a, token));
  expect(effects).toMatchObject([{ kind: 'open-stream', to: addressOf('b') }]);
});

test('a member does not dial back for a request that names another', () => {
  expect(askForCallback(new CallBench(), 7, 'c')).toEqual([]);
});

test('callbacks that get no hello are limited, and closed after the timeout of a stream', () => {
  const a = new CallBench({ connectionsMax: 1 });
  expect(kinds([7, 8].flatMap((token) => askForCallback(a, token)))).toEqual(['open-stream']);
  expect(kinds(a.advance(5_000))).toEqual(['close-stream']);
});

test('a callback that no search waits for is closed', () => {
  expect(open(new CallBench(), 'callback', -1, 7)).toEqual([{ kind: 'close-stream', stream: -1 }]);
});

test('a release that takes the disguised hello for a ping gets the real one, until it fails to respond', () => {
  const a = new CallBench();
  const isDisguised = (effects) =>
    packetOf(effects.findLast(({ kind }) => kind === 'open-stream').bytes, 'stream').messages[0].isDisguised;
  const terms = { versions: { min: 3, max: 4 }, streamBytesMax: 2 ** 20 };
  const messages = [{ kind: 'ack', seq: openingToken, unknownSender: false }];
  expect(isDisguised(a.call(1, 'b'))).toBe(true);
  expect(isDisguised(frame(a, first, encodePacket(header, { from: identity('b'), messages, terms })))).toBe(false);

  const effects = a.handle({ kind: 'stream-closed', stream: first + 1, reason: 'ended by the other side' });
  expect(packetOf(effects.at(-1).bytes).messages[1]).toEqual({ kind: 'dial-back', isDisguised: true });
});
