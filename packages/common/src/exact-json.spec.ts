import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { findRoundedInteger, parseKeepingIntegers, refuseRoundedIntegers } from './exact-json.js';

test.each(['9007199254740993', '-1290384756102938471', '1152921504606846976', '9'.repeat(400)])(
  '%s would come back as another integer',
  (literal) => {
    expect(findRoundedInteger(literal)).toEqual({ literal, offset: 0, path: [] });
    expect(parseKeepingIntegers(`{"a":[1,${literal},\n${literal}]}`)).toEqual({ a: [1, literal, literal] });
  },
);

test.each([
  '9007199254740992',
  '1152921504606847000',
  '1000000000000000000000',
  '1e21',
  '0.12345678901234567890',
  '-12345678901234567890.5',
  '12345678901234567890e-19',
  '"id: 1290384756102938471"',
  '"\\" 1290384756102938471"',
])('%s is left alone', (literal) => {
  expect(findRoundedInteger(`[${literal}]`)).toBeUndefined();
  expect(parseKeepingIntegers(`[${literal}]`)).toEqual(JSON.parse(`[${literal}]`));
});

test('everything that JSON.stringify writes passes', async () => {
  const large = fc.bigInt({ min: -(10n ** 22n), max: 10n ** 22n }).map(Number);
  await fc.assert(
    fc.property(fc.jsonValue(), large, (value, number) => {
      expect(findRoundedInteger(JSON.stringify([value, number]))).toBeUndefined();
    }),
  );
});

test('the error names the field and advises a string', () => {
  const text = '{"a":"x\\\\","b":{},"metadata":{"":[],"id\\u0073":["[",{"k":"v"},1290384756102938471]}}';
  expect(() => refuseRoundedIntegers(text)).toThrow(
    expect.objectContaining({
      message: expect.stringMatching(/^metadata\.ids\[2\] is the integer 1290384756102938471,/),
      hint: 'Send it as a string: "1290384756102938471".',
      details: { field: 'metadata.ids[2]' },
    }),
  );
});

test('quoting does not repair invalid JSON', () => {
  expect(() => parseKeepingIntegers('{ 1290384756102938471: 1}')).toThrow(SyntaxError);
});
