import { describe, expect, test } from 'vitest';
import {
  addressOf,
  claim,
  clusterHeader,
  CoreHarness,
  header,
  id,
  identity,
  packetBytes,
  packetOf,
  sentMessages,
} from '../../../test/swim-fixtures.js';
import { assemblePacket, encodeMessage, encodeSender } from '../transport/codec.js';
import { hasLongCount } from '../transport/disguises.js';
import type { SwimEffect } from '../messages.js';
import { decodeShortProbe, encodeShortProbe, shortName, type ShortProbe } from './short-probe.js';

const hex = (bytes: Uint8Array): string => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
const datagramsOf = (effects: readonly SwimEffect[]): Uint8Array[] =>
  effects.flatMap((effect) => (effect.kind === 'send-datagram' ? [effect.bytes] : []));
const shortOf = (effects: readonly SwimEffect[]): ShortProbe[] =>
  datagramsOf(effects).flatMap((bytes) => decodeShortProbe(bytes) ?? []);
const fromB = (bench: CoreHarness, bytes: Uint8Array): readonly SwimEffect[] =>
  bench.dispatch({ kind: 'datagram-received', from: addressOf('b'), bytes });
const offeringAck = (seq: number): Uint8Array =>
  assemblePacket(
    header,
    encodeSender(identity('b')),
    [encodeMessage({ kind: 'ack', seq, unknownSender: false })],
    true,
  );

/** The effects of the wake that begins the next probe. */
function nextProbe(bench: CoreHarness): readonly SwimEffect[] {
  const { probes } = bench.core.stats();
  for (;;) {
    const effects = bench.runMs(1);
    if (bench.core.stats().probes > probes) return effects;
  }
}

/** A node with nothing left to tell, to which its only other member has offered short probes. */
function offered(): { readonly bench: CoreHarness; readonly view: number } {
  const bench = CoreHarness.joined(['b']);
  bench.runWellMs(5_000);
  const { seq, view } = sentMessages(nextProbe(bench), 'ping')[0]!.message;
  fromB(bench, offeringAck(seq));
  return { bench, view };
}

describe('the bytes, which must never change,', () => {
  test.each<[ShortProbe, string]>([
    [{ kind: 'short-ping', seq: 7, target: 0xdeadbeef, view: 0xfffffffe }, '7000000007deadbeeffffffffe'],
    [{ kind: 'short-ack', seq: 0xffffffff, wantsPing: false }, '61ffffffff'],
    [{ kind: 'short-ack', seq: 7, wantsPing: true }, '7700000007'],
  ])('of %j', (probe, bytes) => {
    expect(hex(encodeShortProbe(probe))).toBe(bytes);
    expect(decodeShortProbe(encodeShortProbe(probe))).toEqual(probe);
    expect(decodeShortProbe(Uint8Array.of(...encodeShortProbe(probe), 0))).toBeUndefined();
  });

  test('of a name', () => {
    expect(shortName(id('b'), clusterHeader('c-1'))).toMatchInlineSnapshot(`3021657536`);
  });

  test('of an offer are an ack of version 2', () => {
    const plain = packetBytes(identity('b'), { kind: 'ack', seq: 7, unknownSender: false });
    expect(hex(offeringAck(7))).toBe(`${hex(header)}dc0004a162cd03e800920107`);
    expect(packetOf(offeringAck(7))).toEqual(packetOf(plain));
    expect([offeringAck(7), plain].map(hasLongCount)).toEqual([true, false]);
  });

  test('of a packet with many messages are no offer', () => {
    const claims = Array.from({ length: 13 }, (_, at) => claim(`m${at}`));
    expect(hasLongCount(packetBytes(identity('b'), ...claims))).toBe(false);
  });
});

describe('a node that probes', () => {
  test('sends no short ping to a member that has made no offer', () => {
    const bench = CoreHarness.joined(['b']);
    const effects = bench.runWellMs(20_000);
    expect(sentMessages(effects, 'ping').length).toBeGreaterThan(15);
    expect(shortOf(effects)).toEqual([]);
  });

  test('sends a short ping after an offer, and a short ack ends the probe', () => {
    const { bench, view } = offered();
    const [ping] = shortOf(nextProbe(bench));
    expect(ping).toMatchObject({ kind: 'short-ping', target: shortName(id('b'), header), view });
    const ack = (seq: number): Uint8Array => encodeShortProbe({ kind: 'short-ack', seq, wantsPing: false });
    expect(fromB(bench, ack(ping!.seq ^ 1))).toEqual([]);
    expect(fromB(bench, ack(ping!.seq))).toEqual([
      { kind: 'probe-finished', member: 'b', outcome: 'acked', rttMs: expect.any(Number) as number },
    ]);
  });

  test('counts the member as alive at once when it wants a ping, and heeds the answer to that ping', () => {
    const { bench } = offered();
    const { seq } = shortOf(nextProbe(bench))[0]!;
    const effects = fromB(bench, encodeShortProbe({ kind: 'short-ack', seq, wantsPing: true }));
    expect(effects[0]).toMatchObject({ kind: 'probe-finished', outcome: 'acked' });
    expect(sentMessages(effects, 'ping')).toMatchObject([{ message: { seq, target: 'b' } }]);
    expect(bench.datagram(identity('b'), { kind: 'ack', seq, unknownSender: true })).toMatchObject([
      { kind: 'open-stream' },
    ]);
  });

  test('sends whole pings again after a short one was not answered', () => {
    const { bench } = offered();
    const { seq } = shortOf(nextProbe(bench))[0]!;
    bench.runMs(600);
    bench.datagram(identity('b'), { kind: 'ack', seq, unknownSender: false });
    expect(sentMessages(nextProbe(bench), 'ping')).toHaveLength(1);
  });

  test('sends whole pings to a member that has started again, until it makes a new offer', () => {
    const { bench } = offered();
    const restarted = identity('b', 0, 1_001);
    bench.datagram(restarted, claim('b', 'alive', restarted));
    expect(sentMessages(bench.runWellMs(10_000), 'ping').length).toBeGreaterThan(5);
  });
});

describe('a node that receives a short ping', () => {
  const ping = (view: number, target = shortName(id('a'), header)): Uint8Array =>
    encodeShortProbe({ kind: 'short-ping', seq: 7, target, view });

  test('wants a whole one only if the views differ, or if it has something to tell', () => {
    const { bench, view } = offered();
    expect(shortOf(fromB(bench, ping(view)))).toEqual([{ kind: 'short-ack', seq: 7, wantsPing: false }]);
    expect(shortOf(fromB(bench, ping(view ^ 1)))).toEqual([{ kind: 'short-ack', seq: 7, wantsPing: true }]);
    bench.dispatch({ kind: 'broadcast', request: 2, topic: 'news', bytes: Uint8Array.of(1) });
    expect(shortOf(fromB(bench, ping(view)))).toEqual([{ kind: 'short-ack', seq: 7, wantsPing: true }]);
  });

  test('does not answer for another member, or for one of another cluster', () => {
    const { bench, view } = offered();
    for (const target of [shortName(id('c'), header), shortName(id('a'), clusterHeader('other'))])
      expect(fromB(bench, ping(view, target))).toEqual([
        { kind: 'rejected', reason: 'misdirected', from: addressOf('b') },
      ]);
  });

  test('does not answer before it has joined', () => {
    expect(fromB(new CoreHarness(), ping(1))).toEqual([
      { kind: 'rejected', reason: 'not-joined', from: addressOf('b') },
    ]);
  });
});
