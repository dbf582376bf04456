import { expect, test } from 'vitest';
import { decodeHead, encodeLine, encodeMessage, seqOf } from './lines.js';

const headOf = (room) => ({ namespace: '/é', target: { rooms: [room], flags: {} } });
const broadcast = {
  kind: 'broadcast',
  packet: { data: [{ ...headOf('inner'), kind: 'broadcast' }, 'x'.repeat(2_000)] },
};
const read = (line) => decodeHead(encodeLine(line).subarray(0, -1));

test.each(['a', 7, '\0b', '}},"kind":"broadcast","packet":'])('the room %j is read without the packet', (room) => {
  expect(read({ message: { ...headOf(room), ...broadcast } })).toEqual(headOf(room));
});

test.each([[['a b]']], [['']], [['a', 'b']], [['a"]']], [['\\']], [['é']], [['\0b']], [['a'.repeat(200)]], [[]]])(
  'the rooms %j of the main namespace are read',
  (rooms) => {
    const message = { namespace: '/', target: { rooms, flags: {} }, ...broadcast };
    expect(read({ message })).toMatchObject({ namespace: '/', target: { rooms } });
  },
);

test.each([
  ['a question', { message: { ...headOf('a'), ...broadcast }, id: 11 }],
  ['a message with a long head', { message: { ...headOf('a'.repeat(2_000)), ...broadcast } }],
])('%s must be decoded whole', (_, line) => {
  expect(read(line)).toBeUndefined();
});

test('lines keep their bytes, also around the size of the buffer that they are encoded in', () => {
  const messages = [1, 65_531, 65_532, 65_536, 2].map((count) => ['€'.repeat(count)]);
  expect(messages.map(encodeLine).map(String)).toEqual(messages.map((each) => `${JSON.stringify(each)}\n`));
});

test('a message has its number at the end, where nothing that the program sends can pass for it', () => {
  const message = { ...headOf('a'), ...broadcast, seq: { n: 1 } };
  const lines = [encodeMessage(message, 2), encodeMessage(message, 2 ** 53, 2 ** 48), encodeLine({ message })];
  expect(lines.map((line) => seqOf(line.subarray(0, -1)))).toEqual([2, 2 ** 53, undefined]);
  expect(lines.map((line) => decodeHead(line.subarray(0, -1)))).toEqual([headOf('a'), undefined, headOf('a')]);
});
