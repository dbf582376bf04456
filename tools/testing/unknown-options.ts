/** The law that every public call refuses an option that it does not know, and names it. */
import { EventEmitter } from 'node:events';
import { expect } from 'vitest';

/** Makes a call that is right, except that `unknown` is spread into its options or passed in their place. */
type Call = (unknown: object) => unknown;

/** Only `once` and `on` of `node:events` call these methods of a handle. */
const forNodeEvents = ['once', 'removeListener'];

const unknownOptions: readonly object[] = [{ colour: 'red' }, { dry_run: true }, { toString: 1 }];

/**
 * Checks the calls of a module or a handle. Each of its functions must be in one of the two lists, so a new one cannot be forgotten.
 *
 * @param calls by the name of the function. Give several if it takes several objects of options, or nested ones
 * @param withoutOptions the functions that take no options and return at once
 */
export async function expectUnknownOptionsRefused(
  subject: object,
  calls: Readonly<Record<string, Call | readonly Call[]>>,
  withoutOptions: readonly string[] = [],
): Promise<void> {
  const listed = [...Object.keys(calls), ...withoutOptions];
  const forgotten = functionsOf(subject).filter((name) => !listed.includes(name) && !forNodeEvents.includes(name));
  expect(forgotten, 'Add each of these functions to the law of unknown options.').toEqual([]);
  if ('close' in subject)
    expect(subject.close, 'Jest and Fastify pass a callback to a function with a parameter.').toHaveLength(0);
  for (const [name, variants] of Object.entries(calls))
    for (const call of [variants].flat())
      for (const unknown of unknownOptions) await expectRefusal(name, call, unknown);
}

async function expectRefusal(name: string, call: Call, unknown: object): Promise<void> {
  const [option] = Object.keys(unknown);
  const calling = async (): Promise<void> => void (await call(unknown));
  await expect(calling(), `${name} must refuse the option ${option}`).rejects.toMatchObject({
    code: 'invalid_options',
    message: expect.stringContaining(option!),
  });
}

/** Includes inherited methods, but not those of `Object` and `EventEmitter`, and no class of errors. */
function functionsOf(subject: object | null): string[] {
  if (subject === null || [Object.prototype, Function.prototype, EventEmitter.prototype].includes(subject)) return [];
  const own = Object.getOwnPropertyNames(subject).filter((name) => name !== 'constructor' && isCall(subject, name));
  return [...own, ...functionsOf(Object.getPrototypeOf(subject))];
}

function isCall(subject: object, name: string): boolean {
  // The test runner turns the exports of a module into getters. Those of a handle are not read, because they may throw.
  const isModule = Object.prototype.toString.call(subject) === '[object Module]';
  const value: unknown = isModule ? Reflect.get(subject, name) : Object.getOwnPropertyDescriptor(subject, name)!.value;
  return typeof value === 'function' && !(value.prototype instanceof Error);
}
