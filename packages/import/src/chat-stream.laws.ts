import { isUtf8 } from 'node:buffer';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { conversationsIn } from './chat-stream.js';

const text = fc.string({ unit: fc.constantFrom(...'"\\{}[],é€😀\n\0', '\ud83d') });
const message = fc.dictionary(text, fc.oneof(text, fc.integer()), { maxKeys: 2, noNullPrototype: true });
const chats = fc
  .array(fc.array(message, { maxLength: 3 }), { minLength: 1, maxLength: 4 })
  .map((all) => all.map((messages, uuid) => JSON.stringify({ uuid, chat_messages: messages })));
const pieceBytes = fc.oneof(fc.integer({ min: 1, max: 9 }), fc.constant(1_000));
const escaped = (json: string) =>
  json.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

async function read(content: Buffer | string, size: number, bytesMax = Infinity) {
  const bytes = Buffer.from(content);
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
  }
  const all = await Array.fromAsync(conversationsIn(pieces(), bytesMax));
  return all.map((found) => (found.kind === 'object' ? JSON.stringify(found.value) : found.cause));
}

test('each chat is found whole, wherever the pieces end', () =>
  fc.assert(
    fc.asyncProperty(chats, pieceBytes, async (list, size) => {
      for (const whole of [`[${list.join(', ')}]`, list.join('\n'), escaped(`[${list}]\n[]`)])
        expect(await read(whole, size)).toEqual(list);
    }),
    { numRuns: cases(300) },
  ));

test('an array that ends early gives its complete chats, and says that it is cut off', () =>
  fc.assert(
    fc.asyncProperty(chats, pieceBytes, fc.nat(), async (list, size, at) => {
      const bytes = Buffer.from(`[${list}]`);
      const length = 1 + (at % (bytes.length - 1));
      const complete = list.filter((_, index) => Buffer.byteLength(`[${list.slice(0, index + 1)}`) <= length);
      expect(await read(bytes.subarray(0, length), size)).toEqual([...complete, 'cut-off']);
    }),
    { numRuns: cases(300) },
  ));

test('zeros anywhere are reported, and cost only the chats that they touch', () =>
  fc.assert(
    fc.asyncProperty(chats, pieceBytes, fc.nat(), fc.nat(60), async (list, size, at, more) => {
      const bytes = Buffer.from(`[${list}]`);
      const start = at % bytes.length;
      bytes.fill(0, start, Math.min(bytes.length, start + 1 + more));
      const found = await read(bytes, size);
      expect(found.filter((each) => each.startsWith('{'))).toEqual(list.filter((chat) => bytes.includes(chat)));
      expect(found).toContain('not-json');
    }),
    { numRuns: cases(500) },
  ));

test('bytes that are no UTF-8 are reported, and cost only the chat that they are in', () =>
  fc.assert(
    fc.asyncProperty(
      chats,
      pieceBytes,
      fc.nat(),
      fc.integer({ min: 0x80, max: 0xff }),
      async (list, size, at, byte) => {
        const bytes = Buffer.from(`[${list}]`);
        bytes[at % bytes.length] = byte;
        fc.pre(!isUtf8(bytes));
        const found = await read(bytes, size);
        expect(found.filter((each) => each.startsWith('{'))).toEqual(list.filter((chat) => bytes.includes(chat)));
        expect(found.some((each) => !each.startsWith('{'))).toBe(true);
      },
    ),
    { numRuns: cases(500) },
  ));

const [one, other] = [1, 2].map((id) => JSON.stringify({ mapping: {}, id }));

test.each([
  ['a chat that is too long', `[{"a":"${'x'.repeat(2_000)}"},${one}]`, ['too-long', one]],
  ['a chat that is nested too deeply', `[{"a":${'['.repeat(300)}${']'.repeat(300)}},${one}]`, ['not-json', one]],
  ['blanks over a chat', `[${one},    ,${other}]`, [one, 'not-json', other]],
  ['a value that is no object', `[${one},null,${other}]`, [one, 'not-json', other]],
  ['a brace that ends a chat early', `[{"mapping":{}},"id":2},${one}]`, ['not-json', one]],
  ['a start that has swallowed the following chats', `[{"a":[${one},${other}]`, ['not-json', one, other]],
])('%s is reported, and the others are read', async (_name, content, expected) => {
  expect(await read(content, 100, 1_000)).toEqual(expected);
});

test('a comment is no damage in the first line, but is between chats', async () => {
  expect(await read(`// Saved\n[${one},// Saved\n${other}]`, 100)).toEqual([one, 'not-json', other]);
});
