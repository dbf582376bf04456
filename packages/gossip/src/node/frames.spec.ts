import { expect, test } from 'vitest';
import { frame, FrameReader } from './frames.js';

test('frames up to the limit arrive whole, wherever the connection splits them', () => {
  const messages = ['', 'longest', 'a', ''].map((text) => Buffer.from(text));
  const bytes = frame(messages);
  for (let first = 0; first <= bytes.length; first++)
    for (let second = first; second <= bytes.length; second++) {
      const reader = new FrameReader(7);
      const chunks = [bytes.subarray(0, first), bytes.subarray(first, second), bytes.subarray(second)];
      expect(chunks.flatMap((chunk) => reader.read(chunk))).toEqual(messages);
    }
});

test('a frame above the limit is refused by its header', () => {
  expect(new FrameReader(7).read(frame([Buffer.alloc(8)]).subarray(0, 4))).toBeUndefined();
});
