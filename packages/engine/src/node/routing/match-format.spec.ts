import { expect, test } from 'vitest';
import { checkMatchIsKnown } from './match-format.js';

test.each([
  [3, 4],
  ['2020-05-01', 4],
  ['2020-05-01T10:00:00Z', 4],
  ['2020-05-01T10:00:00', 5],
])('the bound %s waits for format %i', (lt, format) => {
  const checkIn = (number: number) => () => {
    const parts = { router: { cluster: { map: () => ({ format: { number } }) } } };
    checkMatchIsKnown({ parts, isOfClient: true } as never, { match: { seen: { lt } } });
  };
  expect(checkIn(format - 1)).toThrow(`needs cluster format ${format}`);
  expect(checkIn(format)).not.toThrow();
});
