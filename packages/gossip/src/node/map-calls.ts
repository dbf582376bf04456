/** The parts of calls that both kinds of map share. */
import { EngramError, OptionsError } from '@engram/kernel';
import { checkOptions, describeValue, isWellFormed } from '@engram/kernel/internal/core';
import { signalOf, unlessAborted } from '@engram/kernel/internal/node';
import type { MapDriver } from './map-driver.js';
import type { MapFile } from './map-file.js';

const waitOptions = { signal: true };
const entriesOptions = { prefix: true };

export function checkWritable(key: string, { isClosed }: { readonly isClosed: boolean }): void {
  if (typeof key !== 'string') throw new OptionsError('key', `must be a text, not ${describeValue(key)}`);
  if (isClosed) throw new EngramError('shutting_down', 'The map is closed, so no peer would receive the change.');
}

export function checkSendable(key: string): void {
  if (!isWellFormed(key)) throw new OptionsError('key', 'contains half of a surrogate pair, which no peer can receive');
}

export function checkedTtl(ttlMs: number | undefined): number | undefined {
  if (ttlMs === undefined || (Number.isFinite(ttlMs) && ttlMs > 0)) return ttlMs;
  const error = new OptionsError('ttlMs', `must be a number of milliseconds above 0, not ${describeValue(ttlMs)}`);
  throw Object.assign(error, { hint: 'If the deadline has passed, skip the write, or delete the key.' });
}

export function prefixOf(options: { readonly prefix?: string | undefined } | undefined): string | undefined {
  if (options === undefined) return undefined;
  checkOptions('entries', options, entriesOptions);
  const { prefix } = options;
  if (prefix === undefined || typeof prefix === 'string') return prefix;
  throw new OptionsError('prefix', `must be a text, not ${describeValue(prefix)}`);
}

export async function untilReplicated(
  driver: MapDriver,
  options: { readonly signal?: AbortSignal | undefined } | undefined,
): Promise<void> {
  if (options !== undefined) checkOptions('replicated', options, waitOptions);
  await driver.replicated(signalOf(options));
}

export async function untilSaved(
  file: MapFile | undefined,
  options: { readonly signal?: AbortSignal | undefined } | undefined,
): Promise<void> {
  if (options !== undefined) checkOptions('saved', options, waitOptions);
  const signal = signalOf(options);
  if (!file) throw new OptionsError('directory', 'is needed to save the map');
  await unlessAborted(file.saved(), signal);
}
