import { Packr } from '@engram/kernel/internal/packr';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { header, limits, packetBytes } from '../../../test/swim-fixtures.js';
import { datagramMessages, frameMessages, furtherFields, identities } from '../../../test/wire-arbitraries.js';
import { assemblePacket, decodePacket, encodeMessage, encodePacket, encodeSender } from './codec.js';
import type { Channel, Packet } from './wire.js';

const plain = (packet: Packet): unknown =>
  JSON.parse(
    JSON.stringify(packet, (_, value: unknown) => (value instanceof Uint8Array ? { bytes: [...value] } : value)),
  );

/** With the three items of the sender, the count of these takes another form at 16, and another byte at 256. */
const manyMessages = fc
  .constantFrom(12, 13, 252, 253)
  .map((length) => Array.from({ length }, () => ({ kind: 'nack' as const, seq: 0 })));

describe('every encoded packet decodes to the same value', () => {
  test.each([
    ['a datagram', 'datagram', datagramMessages],
    ['a datagram with many messages', 'datagram', manyMessages],
    ['a frame', 'stream', frameMessages],
  ] as const)('%s', async (_, channel, messages) => {
    await fc.assert(
      fc.property(identities, messages, (from, list) => {
        const outcome = decodePacket(encodePacket(header, { from, messages: list }), header, channel, limits);
        expect(outcome.kind === 'packet' && plain(outcome.packet)).toEqual(plain({ from, messages: list }));
      }),
      { numRuns: cases(400) },
    );
  });
});

describe('unknown kinds and further fields are skipped', () => {
  const packr = new Packr({ useRecords: false });

  /** A later version writes nil in place of the optional fields that it leaves out. */
  function extended(message, further) {
    const fields = packr.unpack(encodeMessage(message));
    if (message.kind === 'sync-digest') fields[2] = fields[2].map((entry) => [...entry, ...further]);
    const lacksOptional =
      (message.kind === 'ack' && !message.unknownSender) || (message.state === 'alive' && !message.metadata);
    return packr.pack([...fields, ...(lacksOptional ? [null] : []), ...further]);
  }

  test.each([
    ['datagram', datagramMessages],
    ['stream', frameMessages],
  ] as const)('in a %s', async (channel, messages) => {
    const unknownKind = fc.integer({ min: 21, max: 1_000 });
    await fc.assert(
      fc.property(identities, messages, unknownKind, furtherFields, (from, list, kind, further) => {
        const invented = packr.pack([kind, ...further]);
        const encoded = [invented, ...list.flatMap((message) => [extended(message, further), invented])];
        const outcome = decodePacket(assemblePacket(header, encodeSender(from), encoded), header, channel, limits);
        expect(outcome.kind === 'packet' && plain(outcome.packet)).toEqual(plain({ from, messages: list }));
      }),
      { numRuns: cases(400) },
    );
  });
});

/** Almost valid bytes: one byte changed, removed or inserted, or the end cut off. */
const mutation = fc.record({
  what: fc.constantFrom('flip', 'remove', 'insert', 'cut'),
  at: fc.nat(),
  byte: fc.integer({ min: 0, max: 255 }),
});

function mutated(bytes: Uint8Array, { what, at, byte }: { what: string; at: number; byte: number }): Uint8Array {
  const place = at % bytes.length;
  const [head, tail] = [[...bytes.subarray(0, place)], [...bytes.subarray(place)]];
  if (what === 'cut') return Uint8Array.from(head);
  if (what === 'insert') return Uint8Array.from([...head, byte, ...tail]);
  return Uint8Array.from(what === 'remove' ? [...head, ...tail.slice(1)] : [...head, byte, ...tail.slice(1)]);
}

describe('the decoder never throws', () => {
  const channels: readonly Channel[] = ['datagram', 'stream'];

  test('for random bytes after a valid header', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), fc.constantFrom(...channels), (tail, channel) => {
        expect(['packet', 'rejected']).toContain(
          decodePacket(Uint8Array.from([...header, ...tail]), header, channel, limits).kind,
        );
      }),
      { numRuns: cases(3_000) },
    );
  });

  test('for mutated valid packets', async () => {
    await fc.assert(
      fc.property(
        identities,
        datagramMessages,
        fc.array(mutation, { minLength: 1, maxLength: 4 }),
        (from, messages, mutations) => {
          const bytes = mutations.reduce(
            (each, one) => (each.length === 0 ? each : mutated(each, one)),
            packetBytes(from, ...messages),
          );
          const outcome = decodePacket(bytes, header, 'datagram', limits);
          // Bytes that are still accepted must be valid: they can be encoded, and decode to the same value again.
          if (outcome.kind === 'packet') {
            const again = decodePacket(encodePacket(header, outcome.packet), header, 'datagram', limits);
            expect(again.kind === 'packet' && plain(again.packet)).toEqual(plain(outcome.packet));
          }
        },
      ),
      { numRuns: cases(3_000) },
    );
  });

  test('for nested and inconsistent structures', async () => {
    const marker = fc.constantFrom(
      0x91,
      0x9f,
      0xdc,
      0xdd,
      0xc4,
      0xc6,
      0xd9,
      0xdb,
      0xa1,
      0xbf,
      0xcf,
      0xd4,
      0xc7,
      0xc9,
      0x81,
      0xde,
      0xdf,
      0xff,
      0x00,
    );
    await fc.assert(
      fc.property(fc.array(marker, { maxLength: 1_100 }), (tail) => {
        expect(['packet', 'rejected']).toContain(
          decodePacket(Uint8Array.from([...header, ...tail]), header, 'datagram', limits).kind,
        );
      }),
      { numRuns: cases(1_000) },
    );
  });
});
