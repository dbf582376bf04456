/** Reads all memories of a cluster while nodes fail and recover. */
import { EngramError } from '@engram/kernel';
import { backoffMs } from '@engram/kernel/internal/timing';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Cli } from '../cli.js';

/** What could not be read. The export is complete when `missing` and `spaces` are empty. */
export interface Unread {
  /** Number of spaces that were read completely. */
  readonly spacesRead: number;
  /** Partitions whose spaces could not be listed. */
  readonly missing: readonly Wire<'SpacesAnswer'>['missing'][number][];
  /** Spaces that were read only in part, or only from a replica that may lack the latest memories. */
  readonly spaces: readonly { readonly space: string; readonly reason: string }[];
}

/** A space that is being read. */
interface Reading {
  readonly space: string;
  primary: string;
  /** The start of the next page. */
  cursor?: string;
  problem?: string;
}

/** Memories per page. A page of the longest memories must still fit into memory. */
const pageSize = 250;
/**
 * Number of attempts. The pauses between them add up to 15 s, several times what a cluster needs to elect new
 * primaries.
 */
const rounds = 5;
const firstPauseMs = 1_000;
/** After this many consecutive failures, the remaining spaces of that primary are tried in the next round. */
const failuresInARowMax = 8;

/** All spaces, or the named one. Its memories tell whether it can be read in full, so a stale description will do. */
export async function spacesToRead(client: ApiClient, space: string | undefined): Promise<Wire<'SpacesAnswer'>> {
  if (space === undefined) return client.spaces();
  const described = await client.space(space).catch((error: unknown) => {
    if (!isUnavailable(error)) throw error;
    return client.space(space, 'any');
  });
  return { spaces: [described], partial: false, missing: [] };
}

/**
 * Reads the spaces one after the other, each ordered by id. A space that cannot be read is tried again in the next
 * round, so that one failed node does not delay the others. A replica that answers for its primary is accepted only
 * in the last round: before that, a new primary with all entries may be elected.
 *
 * @param list Called again while the list of spaces is partial.
 * @returns what could not be read
 */
export async function* everyMemory(
  cli: Cli,
  client: ApiClient,
  first: Wire<'SpacesAnswer'>,
  list: () => Promise<Wire<'SpacesAnswer'>>,
): AsyncGenerator<Wire<'Memory'>, Unread> {
  const readings = new Map<string, Reading>();
  let open: Reading[] = [];
  let { spaces, missing } = first;
  for (let round = 1; ; round += 1) {
    for (const { space, primary } of spaces) {
      if (!readings.has(space)) {
        const reading = { space, primary };
        readings.set(space, reading);
        open.push(reading);
      }
      readings.get(space)!.primary = primary;
    }
    // Each read would wait seconds for a primary that is missing.
    const away = new Set(round === rounds ? [] : missing.map(({ node }) => node));
    const later = open.filter(({ primary }) => away.has(primary));
    const now = open.filter(({ primary }) => !away.has(primary));
    open = [...later, ...(yield* readAll(client, now, round === rounds))];
    if (round === rounds || (open.length === 0 && missing.length === 0)) break;
    await cli.pause(backoffMs(round - 1, firstPauseMs, Infinity), cli.interrupted);
    cli.interrupted.throwIfAborted();
    if (missing.length > 0) ({ spaces, missing } = (await unlessRefused(list())) ?? { spaces, missing });
  }
  const unread = [...readings.values()].flatMap(({ space, problem }) =>
    problem === undefined ? [] : [{ space, reason: problem }],
  );
  return { spacesRead: readings.size - unread.length, missing, spaces: unread };
}

/** @returns the spaces to try again, starting with those that were not tried in this round */
async function* readAll(
  client: ApiClient,
  readings: readonly Reading[],
  isLast: boolean,
): AsyncGenerator<Wire<'Memory'>, Reading[]> {
  const failures = new Map<string, number>();
  /** Why a primary has not answered in the last round. Other replicas then stand in for all of its spaces. */
  const absent = new Map<string, string>();
  const untried: Reading[] = [];
  const failed: Reading[] = [];
  for (const reading of readings) {
    const { primary } = reading;
    const inARow = failures.get(primary) ?? 0;
    if (inARow >= failuresInARowMax) {
      reading.problem ??= `${primary} could not be asked for ${inARow} other spaces`;
      untried.push(reading);
      continue;
    }
    try {
      yield* isLast ? readFromAny(client, reading, absent) : readRest(client, reading, false);
      failures.delete(primary);
    } catch (error) {
      if (!(error instanceof EngramError)) throw error;
      reading.problem = error.message;
      failures.set(primary, inARow + 1);
      failed.push(reading);
    }
  }
  return [...untried, ...failed];
}

async function* readFromAny(
  client: ApiClient,
  reading: Reading,
  absent: Map<string, string>,
): AsyncGenerator<Wire<'Memory'>> {
  try {
    if (!absent.has(reading.primary)) return yield* readRest(client, reading, true);
  } catch (error) {
    if (!isUnavailable(error)) throw error;
    yield* readRest(client, reading, true, error.message);
    absent.set(reading.primary, `its primary ${reading.primary} could not be read`);
    return;
  }
  yield* readRest(client, reading, true, absent.get(reading.primary));
}

/** @param whyAny Why any replica is asked. Such a read is never taken for complete. */
async function* readRest(
  client: ApiClient,
  reading: Reading,
  mayStandIn: boolean,
  whyAny?: string,
): AsyncGenerator<Wire<'Memory'>> {
  let doubt = whyAny;
  for (;;) {
    const { memories, next, partial } = await client.list({
      space: reading.space,
      limit: pageSize,
      cursor: reading.cursor,
      embedding: true,
      ...(whyAny !== undefined && { consistency: 'any' }),
    });
    if (partial !== undefined && !mayStandIn) throw new EngramError('unavailable', partial);
    doubt ??= partial;
    // The marks are no part of a memory, and a node would refuse them in an import.
    for (const { superseded: _mark, partial: _partial, ...memory } of memories) yield memory;
    if (next === undefined) break;
    reading.cursor = next;
  }
  if (doubt === undefined) delete reading.problem;
  else reading.problem = `read from a replica that may lack the latest memories: ${doubt}`;
}

function isUnavailable(error: unknown): error is EngramError {
  return error instanceof EngramError && error.code === 'unavailable';
}

/** Undefined when the node returns an error. The previous answer then stays valid. */
async function unlessRefused<Answer>(answer: Promise<Answer>): Promise<Answer | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof EngramError) return undefined;
    throw error;
  }
}
