import { expect, test } from 'vitest';
import { checkNoOptions, checkOptions, internalOption } from './check-options.js';

interface Options {
  readonly name?: string;
  readonly seeds?: readonly string[];
  readonly periodMs?: number;
}

const check = (options: unknown): void =>
  checkOptions<Options>('createThing', options as Options, { name: 1, seeds: 1, periodMs: 1 });

test('a misspelt option is refused with the closest known option', () => {
  expect(() => check({ name: 'a', seed: [] })).toThrow(
    expect.objectContaining({
      code: 'invalid_options',
      message: 'option seed is unknown to createThing; did you mean seeds?',
    }),
  );
  expect(() => check({ periodms: undefined })).toThrow('did you mean periodMs?');
});

test('an unknown option without a close match is refused with a list of all options', () => {
  expect(() => check({ colour: 'red' })).toThrow(
    'option colour is unknown to createThing, which has name, seeds, periodMs',
  );
  expect(() => check({ toString: 1 })).toThrow('option toString is unknown');
});

test('a value that is not an object of options is refused and described', () => {
  for (const [given, as] of [
    [undefined, 'undefined'],
    [null, 'null'],
    ['orders', '"orders"'],
    [[], 'an array of 0'],
    [new AbortController().signal, 'a signal'],
  ] as const) {
    expect(() => check(given)).toThrow(`createThing takes an object of options, not ${as}`);
  }
});

test('known options pass, and so does an empty object', () => {
  expect(() => check({ name: 'a', seeds: [], periodMs: 5 })).not.toThrow();
  expect(() => check({})).not.toThrow();
});

test('an internal option passes, and no message names it', () => {
  const checkBoth = (options) => checkOptions('createThing', options, { name: true, hooks: internalOption });
  expect(() => checkBoth({ hooks: {} })).not.toThrow();
  expect(() => checkBoth({ hook: {} })).toThrow(/^option hook is unknown to createThing, which has name$/);
  expect(() => checkBoth(7)).toThrow(expect.objectContaining({ hint: 'Its options are name.' }));
});

test('a call without options refuses one, and accepts what a callback is given', () => {
  expect(() => checkNoOptions('close', { force: true })).toThrow(
    'option force is unknown to close, which has no options',
  );
  for (const argument of [
    undefined,
    {},
    'SIGTERM',
    3,
    new Event('abort'),
    new Error('failed'),
    { version: '5', then() {} },
  ])
    expect(() => checkNoOptions('close', argument)).not.toThrow();
});
