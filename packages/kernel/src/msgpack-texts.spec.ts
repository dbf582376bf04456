import { expect, test } from 'vitest';
import { withByteOrderMarks } from './msgpack-texts.js';

test.each([
  ['dropped', ''],
  ['kept', '\ufeff'],
])('a text has its byte order mark once if the decoder has %s it', (_name, mark) => {
  const bytes = Buffer.from('94a1610791a4efbbbf62a3efbbbf', 'hex');
  expect(withByteOrderMarks(['a', 7, [`${mark}b`], mark], bytes)).toEqual(['a', 7, ['\ufeffb'], '\ufeff']);
});
