import { expect, test } from 'vitest';
import { magnitudeOf, scales } from './magnitude.js';

test.each([
  '2020-05-01t10:00:00z',
  '2020-05-01T10:00:00.000456',
  '2020-05-01 10:00:00',
  '2020-05-01T10:00',
  '2020-05-01T10:00Z',
  '2020-05-01 12:00:00+02',
  '2020-05-01T06:30:00-0330',
  '2020-05-01 11:00:00 +0100',
  '2020-05-01 10:00:00 UTC',
])('%s is ten in UTC', (text) => {
  expect(magnitudeOf(text)).toEqual({ scale: scales.time, size: Date.UTC(2020, 4, 1, 10) });
});

test.each([
  '2020-02-30 10:00',
  '2020-05-01T25:00',
  '2020-05-01 10',
  '2020-05-01-02',
  '2020-05-01 10:00 PM',
  '2020-05-01 10:00 CET',
  '2020-05-01 10:00-11:00',
])('%s is no time', (text) => {
  expect(magnitudeOf(text)).toBeUndefined();
});
