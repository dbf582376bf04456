import { expect, test } from 'vitest';
import { decodeHead, encodeLine } from './lines.js';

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
