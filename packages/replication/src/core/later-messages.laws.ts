/** Each decoder of the log skips the kinds and the fields that a later release adds. */
import { Packr } from '@engram/kernel/internal/packr';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../tools/testing/test-tier.js';
import { decodeRequest, decodeResponse, encodeRequest, encodeResponse, logVersions } from './log/call-messages.js';
import { encodeEntry } from './log/entry-forms.js';
import { decodeForwardMessage, encodeForwardMessage } from './log/forward-messages.js';
import { decodeMessage, encodeMessage } from './shipping/codec.js';

const runs = { numRuns: cases(200) };
const packr = new Packr({ useRecords: false });
const scalar = fc.oneof(fc.constant(null), fc.boolean(), fc.integer(), fc.string(), fc.uint8Array());
const furtherFields = fc.array(fc.oneof(scalar, fc.array(fc.array(scalar))), { minLength: 1, maxLength: 3 });

const pack = (header, fields) => Uint8Array.from([...header, ...packr.pack(fields)]);

const at = { partition: 7, epoch: 3 };
const lineage = [{ epoch: 1, firstSeq: 1 }];
const entry = { epoch: 3, hlc: 5n, origin: 'a', payload: Uint8Array.of(9), checksum: 17 };
const group = { ...at, firstSeq: 9, previousEpoch: 3, committed: 5, entries: [entry] };
const resume = { at: { epoch: 1, seq: 5 }, cursor: 'k', chunks: 2, checksum: 17 };

/** Each message has all its optional fields. The paths lead to the arrays of fields within it. */
const shipping = [
  [{ kind: 'hello', clusterId: 'orders', nodeId: 'a', storageId: 's' }],
  [{ kind: 'goodbye', reason: 'same-node', ours: '1', theirs: '2' }],
  [{ kind: 'epoch-histories', items: [{ ...at, seq: 9, committed: 8, lineage }] }, [1, 0], [1, 0, 4, 0]],
  [{ kind: 'positions', items: [{ ...at, seq: 2, resume, needsSnapshot: true }] }, [1, 0], [1, 0, 3]],
  [{ kind: 'entries', groups: [{ ...group, durable: 8 }] }, [1, 0], [1, 0, 5, 0]],
  [{ kind: 'appended', items: [{ ...at, seq: 2 }] }, [1, 0]],
  [{ kind: 'refused', ...at, reason: 'gap', promised: 4, seq: 9 }],
  [{ kind: 'fence', ...at }],
  [{ kind: 'fenced', ...at, granted: true, promised: 3, seq: 9, lineage }, [6, 0]],
  [{ kind: 'offer', ...at, id: 1, entries: [{ ...entry, seq: 6 }] }, [4, 0]],
  [{ kind: 'offered', ...at, id: 1 }],
  [
    { kind: 'snapshot-begin', ...at, seq: 9, lineage, takenUp: [{ epoch: 2, from: 6, to: 7, at: 9 }], cursor: '' },
    [4, 0],
    [5, 0],
  ],
  [{ kind: 'snapshot-chunk', ...at, cursor: '', next: 'k', bytes: Uint8Array.of(1), checksum: 17 }],
  [{ kind: 'snapshot-end', ...at, chunks: 1, checksum: 17 }],
  [{ kind: 'snapshot-ack', ...at, cursor: 'k', outcome: 'ok' }],
  [{ kind: 'heartbeat', items: [{ ...at, committed: 8, seq: 9 }] }, [1, 0]],
  [{ kind: 'check-epoch', ...at, id: 1 }],
  [{ kind: 'epoch-checked', ...at, id: 1 }],
];

const session = 4;
const history = { after: 1, to: 9, runs: [{ serial: 1, epoch: 2, seq: 3, count: 4 }] };
const operation = encodeEntry(Uint8Array.of(1));
const forwarded = [
  [{ kind: 'open', session, writer: 5 }],
  [{ kind: 'appends', session, appends: [{ serial: 1, level: 'all', operation }] }, [2, 0]],
  [{ kind: 'opened', session, end: { epoch: 2, seq: 9 }, history }, [2], [3], [4, 0]],
  [{ kind: 'acknowledged', session, serials: [1], seqs: [2] }],
  [{ kind: 'failed', session, serials: [1], reason: 'disk', copies: 0 }],
  [{ kind: 'ended', session }],
];

function grown(bytes, headerBytes, paths, further) {
  const fields = packr.unpack(Uint8Array.from(bytes.subarray(headerBytes)));
  for (const path of [[], ...paths]) path.reduce((array, index) => array[index], fields).push(...further);
  return pack(bytes.subarray(0, headerBytes), fields);
}

test('the shipping codec skips further fields of each message and each item', async () => {
  await fc.assert(
    fc.property(furtherFields, (further) => {
      for (const [message, ...paths] of shipping)
        expect(decodeMessage(grown(encodeMessage(message), 3, paths, further))).toEqual({ kind: 'message', message });
    }),
    runs,
  );
});

test.each([
  { kind: 'entries', groups: [group] },
  { kind: 'positions', items: [{ ...at, seq: 2, resume: undefined }] },
])('in $kind, nil stands for the optional field before a further one', (message) => {
  expect(decodeMessage(grown(encodeMessage(message), 3, [[1, 0]], [null, 1]))).toEqual({ kind: 'message', message });
});

test('the codec of forwarded appends skips further fields of each message and each item', async () => {
  await fc.assert(
    fc.property(furtherFields, (further) => {
      for (const [message, ...paths] of forwarded)
        expect(decodeForwardMessage(grown(encodeForwardMessage(message), 2, paths, further))).toEqual(message);
    }),
    runs,
  );
});

const unknownName = fc.oneof(
  fc.string().map((name) => `x${name}`),
  fc.constantFrom('constructor', 'toString'),
);

test('each codec tells a message of an unknown kind from a malformed one', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: shipping.length }), unknownName, furtherFields, (number, name, fields) => {
      expect(decodeMessage(pack([0x45, 0x52, 1], [number, ...fields]))).toEqual({ kind: 'unknown' });
      expect(decodeForwardMessage(pack([0x45, 0x46], [name, ...fields]))).toBe('unknown');
      expect(decodeRequest(JSON.stringify({ kind: name, fields })).request).toEqual({ kind: 'unknown', name });
    }),
    runs,
  );
});

const greeting = { versions: logVersions, entryBytesMax: 100, stage: 3 };
const parties = { from: 'a', to: 'b', replicas: 'a, b', logId: 'orders' };
const report = { id: 'b', promised: 1, committed: 2, position: { epoch: 1, seq: 2 } };
const requests = [
  { kind: 'report', cursor: 'mailer', isResuming: true, wantsRoom: true, wantsTrimmable: true, staysOpen: true },
  ...['stream', 'take-over', 'snapshot'].map((kind) => ({ kind })),
  ...['fence', 'ship'].map((kind) => ({ kind, epoch: 64 })),
];
const responses = [
  { kind: 'report', report, staysOpen: true },
  { kind: 'refused', reason: 'it is closing', isMismatch: true },
];

test('requests and responses skip further fields, also in the range and the report', async () => {
  await fc.assert(
    fc.property(unknownName, fc.jsonValue(), (name, value) => {
      const grow = (text) =>
        JSON.stringify(JSON.parse(text, (_, one) => (typeof one === 'object' ? { ...one, [name]: value } : one)));
      for (const request of requests)
        expect(decodeRequest(grow(encodeRequest(request, parties, greeting)))).toEqual({ request, parties, greeting });
      for (const response of responses)
        expect(decodeResponse(grow(encodeResponse(response, greeting)), 'b')).toMatchObject({ response, greeting });
    }),
    runs,
  );
});

test('a greeting has what 0.9.0 demands, and that of 0.9.0 means version 2', () => {
  const demanded = { version: 2, isLegacy: false };
  expect(JSON.parse(encodeRequest(requests[0], parties, greeting))).toMatchObject(demanded);
  expect(JSON.parse(encodeResponse(responses[0], greeting))).toMatchObject({ isLegacy: false });
  const ofRelease = { versions: { min: 2, max: 2 }, stage: 3 };
  expect(decodeRequest(JSON.stringify({ ...demanded, stage: 3 })).greeting).toEqual(ofRelease);
  expect(decodeResponse(JSON.stringify({ report, isLegacy: false, stage: 3 }), 'b').greeting).toEqual(ofRelease);
});
