import { instant, parseClusterId, parseNodeId, Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import {
  compareClaims,
  decodePacket,
  encodeMessage,
  encodePacket,
  encodeSender,
  epochMax,
  packetHeader,
  parseAddress,
  resolveSwimOptions,
  SwimCore,
  swimPresets,
} from './index.js';

const cluster = parseClusterId('orders');
const id = parseNodeId('a');
const address = parseAddress('a:7946');
const coreWithEpoch = (epoch: number) => new SwimCore({ cluster, id, address, epoch }, Random.fromSeed(1));

test('a core takes an epoch, and its members show it without a change to their JSON', () => {
  const core = coreWithEpoch(7);
  expect([core.self().generation, core.self().epoch]).toEqual([7, 7]);
  core.handle({ kind: 'supersede', request: 1, generation: 20 }, instant(0));
  expect(core.view().members.map(({ epoch }) => epoch)).toEqual([21]);
  expect(JSON.stringify(core.view())).not.toContain('epoch');
  expect(() => coreWithEpoch(epochMax)).toThrow('a generation is a whole number');
});

test('inquire checks for an id conflict', () => {
  expect(coreWithEpoch(1).handle({ kind: 'inquire', request: 3 }, instant(0))).toMatchObject([
    { kind: 'inquiry-finished', request: 3 },
  ]);
});

test('newsQueued counts the queued gossip', () => {
  const core = coreWithEpoch(1);
  core.handle({ kind: 'join', request: 1 }, instant(0));
  core.handle({ kind: 'set-metadata', request: 2, bytes: Uint8Array.of(1) }, instant(0));
  expect(core.stats().newsQueued).toBe(1);
  expect(Object.keys(core.stats())).not.toContain('newsQueued');
});

test('contactMs sets reconnectMs, also over a preset', () => {
  const options = resolveSwimOptions({ ...swimPresets.fast, contactMs: 123 });
  expect([options.reconnectMs, options.contactMs]).toEqual([123, 123]);
  expect(resolveSwimOptions({ ...options, reconnectMs: 5 }).contactMs).toBe(5);
  expect(swimPresets.wan.contactMs).toBe(20_000);
});

test('the codec gives the same bytes for old field names, and decodes to both names', () => {
  const claim = {
    kind: 'claim',
    id,
    address,
    incarnation: 0,
    state: 'alive',
    by: undefined,
    ageS: 0,
    metadata: undefined,
  } as const;
  const entry = { id, incarnation: 0, state: 'alive', metadataVersion: 0 } as const;
  const bytes = Uint8Array.of(1);
  const messagesWith = <Number extends object, Flag extends object>(number: Number, flag: Flag) => [
    { ...claim, ...number },
    { kind: 'ack' as const, seq: 1, ...flag },
    { kind: 'message' as const, target: id, bytes, ...number },
    { kind: 'metadata-pull' as const, version: 1, ...number },
    { kind: 'metadata' as const, version: 1, bytes, ...number },
    { kind: 'sync-digest' as const, buckets: [0], entries: [{ ...entry, ...number }], more: false },
  ];
  const old = { from: { id, epoch: 5, incarnation: 0 }, messages: messagesWith({ epoch: 5 }, { stranger: true }) };
  const current = {
    from: { id, generation: 5, incarnation: 0 },
    messages: messagesWith({ generation: 5 }, { unknownSender: true }),
  };
  const header = packetHeader(cluster);
  expect(encodeSender(old.from)).toEqual(encodeSender(current.from));
  expect(old.messages.map(encodeMessage)).toEqual(current.messages.map(encodeMessage));

  const limits = { datagramBytesMax: 1_200, streamBytesMax: 4_096, metadataBytesMax: 16 };
  const decoded = decodePacket(encodePacket(header, old), header, 'stream', limits);
  expect(decoded).toEqual({ kind: 'packet', packet: current });
  expect(decoded).toMatchObject({ packet: old });
});

test('claims are compared by epoch, also when a copy changes only that name', () => {
  const known = coreWithEpoch(5).self();
  expect(compareClaims({ id, epoch: 4, incarnation: 9, state: 'dead' }, known)).toBe('older');
  expect(compareClaims({ ...known, epoch: 6 }, known)).toBe('newer');
  expect(compareClaims({ ...known, generation: 6 }, known)).toBe('newer');
});
