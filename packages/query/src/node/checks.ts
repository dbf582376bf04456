/** The checks of what a caller passes to a search. */
import { OptionsError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { checkSignal, partsOf, warnOnce } from '@engram/kernel/internal/node';
import { findInversion, sortingAdvice } from '../core/hit-sequence.js';
import type { SearchOptions, SearchRequest } from './search.js';

const limitMax = 10_000;
/** A longer one would overflow the timer of the machine. */
const deadlineMsMax = 2 ** 31 - 1;

const searchOptions = {
  shards: true,
  order: true,
  key: true,
  mergeSummaries: true,
  prefer: true,
  deadlineMs: true,
  hedge: true,
  host: true,
  clock: true,
};
const shardOptions = { replicas: true, machines: true, weight: true };
const requestOptions = { limit: true, deadlineMs: true, signal: true, partial: true };

export function checkSearchOptions<Query, Hit, Summary>(options: SearchOptions<Query, Hit, Summary>): void {
  checkOptions('createSearch', options, searchOptions);
  const { shards, order, key, mergeSummaries, prefer = 'fastest', deadlineMs } = options;
  if (typeof order !== 'function') throw new OptionsError('order', 'must be a function that compares two hits');
  if (typeof key !== 'function') throw new OptionsError('key', 'must be a function that returns the key of a hit');
  if (mergeSummaries !== undefined && typeof mergeSummaries !== 'function')
    throw new OptionsError('mergeSummaries', 'must be a function that combines two summaries');
  if (prefer !== 'fastest' && prefer !== 'first')
    throw new OptionsError('prefer', `must be 'fastest' or 'first', not ${describeValue(prefer)}`);
  if (deadlineMs !== undefined) checkDeadline(deadlineMs);
  partsOf(options.host);
  if (typeof shards === 'function') return;
  if (typeof shards !== 'object' || shards === null || Object.keys(shards).length === 0)
    throw new OptionsError('shards', 'must have at least one shard, by its name');
  for (const [name, shard] of Object.entries(shards)) {
    checkOptions('a shard', shard, shardOptions);
    const { replicas, machines = replicas, weight } = shard;
    if (!Array.isArray(replicas) || replicas.length === 0 || replicas.some((replica) => typeof replica !== 'function'))
      throw new OptionsError(`shards.${name}.replicas`, 'must be a list of functions, with at least one');
    if (machines.length !== replicas.length)
      throw new OptionsError(`shards.${name}.machines`, 'must name the machine of each replica');
    if (weight !== undefined && !isWeight(weight)) throw wrongWeight(name, weight);
  }
}

/** The sum of all weights must be finite too. */
const isWeight = (weight: number): boolean => Number.isFinite(weight) && weight >= 0 && weight <= 1e300;

const wrongWeight = (name: string, weight: unknown): OptionsError =>
  new OptionsError(`shards.${name}.weight`, `must be a number from 0 to 1e300, not ${describeValue(weight)}`);

/** Reads the weight of a shard that was chosen for one query. Databases return counts as text or bigints. */
export function weightOf(name: string, given: unknown): number | undefined {
  if (given === undefined) return undefined;
  const isConvertible = typeof given === 'bigint' || (typeof given === 'string' && given.trim() !== '');
  const weight = isConvertible ? Number(given) : given;
  if (typeof weight === 'number' && isWeight(weight)) return weight;
  throw wrongWeight(name, given);
}

/** The same order, which warns when it cannot compare two hits. */
export function warningOfNaN<Hit>(order: (a: Hit, b: Hit) => number): (a: Hit, b: Hit) => number {
  return (a, b) => {
    const difference = order(a, b);
    if (Number.isNaN(difference))
      warnOnce(
        'The order of a search gave NaN, so a hit lacks a field that it compares, or two hits have an infinite one. Hits that cannot be compared come last. Give such fields a finite default in order.',
        'ENGRAM_INCOMPARABLE_HITS',
      );
    return difference;
  };
}

/** A replica that answers with more hits than the limit has either sent all that it has, or has a limit of its own. */
export function warnIfUnsorted<Hit>(shard: string, hits: readonly Hit[], order: (a: Hit, b: Hit) => number): void {
  if (findInversion(hits, order) === undefined) return;
  warnOnce(
    `The shard ${shard} of a search sorts otherwise than \`order\`. Unless it answers with all its matches, the search loses hits. ${sortingAdvice}`,
    'ENGRAM_UNSORTED_HITS',
  );
}

/** A promise and a `Map` have no entries, so the search would claim that nothing matches. */
export function shardsIn<Each extends object>(chosen: Readonly<Record<string, Each>>): [string, Each][] {
  const kind = Object.prototype.toString.call(chosen).slice('[object '.length, -1);
  if (['Promise', 'Map', 'Set', 'Undefined', 'Null'].includes(kind))
    throw new OptionsError(
      'shards',
      `must return an object with the shards by name, and cannot be async; it returned ${kind}`,
    );
  const shards = Object.entries(chosen);
  for (const [, shard] of shards) checkOptions<object>('a shard', shard, shardOptions);
  return shards;
}

export function checkRequest(request: SearchRequest): void {
  const given: Partial<SearchRequest> = request ?? {};
  checkOptions('search', given, requestOptions);
  const { limit, deadlineMs, partial } = given;
  if (!(Number.isInteger(limit) && limit! >= 1 && limit! <= limitMax))
    throw new OptionsError('limit', `must be a whole number from 1 to ${limitMax}, not ${describeValue(limit)}`);
  checkSignal(request.signal);
  if (deadlineMs !== undefined) checkDeadline(deadlineMs);
  if (partial !== undefined && partial !== 'allow' && partial !== 'refuse')
    throw new OptionsError('partial', `must be 'allow' or 'refuse', not ${describeValue(partial)}`);
}

function checkDeadline(deadlineMs: number): void {
  if (typeof deadlineMs !== 'number' || !(deadlineMs > 0 && deadlineMs <= deadlineMsMax))
    throw new OptionsError(
      'deadlineMs',
      `must be a number of milliseconds above 0, at most ${deadlineMsMax}, not ${describeValue(deadlineMs)}`,
    );
}
