import { expect, test } from 'vitest';
import { decodeEntry, encodeEntry, encodeList, envelopeOf, withoutEnvelope, writeEnvelope } from './entry-forms.js';
import { decodeForwardMessage, encodeForwardMessage } from './forward-messages.js';

const [x, empty] = [Uint8Array.of(120), new Uint8Array()];

test('a single entry without its envelope is an entry of format 2', () => {
  expect(withoutEnvelope(encodeEntry(x))).toEqual(Uint8Array.of(0, 120));
});

test('the entries of a list end at the place of its record', () => {
  expect(decodeEntry({ seq: 9, payload: encodeList([x, empty, x]) })).toMatchObject({
    entries: [
      { seq: 7, bytes: x },
      { seq: 8, bytes: empty },
      { seq: 9, bytes: x },
    ],
  });
});

test.each([255, 256, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 48 - 1])('an envelope keeps the number %i', (number) => {
  const [operation, envelope] = [encodeEntry(x), { isWeak: false, writer: number, serial: number }];
  writeEnvelope(operation, envelope);
  expect(envelopeOf(operation)).toMatchObject(envelope);
});

test('an unknown form is refused', () => {
  expect(() => decodeEntry({ seq: 2, payload: Uint8Array.of(9) })).toThrow('unknown form 9');
});

test('a forwarded operation that no replica can have encoded is malformed', () => {
  const forward = (operation) => {
    const appends = [{ serial: 1, level: 'quorum', operation }];
    return decodeForwardMessage(encodeForwardMessage({ kind: 'appends', session: 1, appends }));
  };
  expect(forward(encodeEntry(x))).toMatchObject({ appends: [{ serial: 1 }] });
  for (const operation of [empty, Uint8Array.of(0xc1, 1, 0), encodeList([])])
    expect(forward(operation)).toBeUndefined();
});
