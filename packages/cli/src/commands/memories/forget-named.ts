/** Forgets memories by their ids or by a key, with their repeats and earlier versions. */
import { EngramError } from '@engram/kernel';
import { presentMemoryOf } from '@engram/agents/derived-memories';
import { laterValueOf } from '@engram/agents/origins';
import { callsAtOnce, type Copy } from '@engram/agents/repeats';
import { inBatches } from '@engram/common/in-batches';
import { whatAForgetTakes } from '@engram/agents/what-a-forget-takes';
import { copyOf, searchWith } from '@engram/contract/client/node-search';
import { exitCodes, harmless, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { isAbsent, saysForgotten } from '@engram/import/tombstones';
import { reportFailure } from '../output/failures.js';
import { counted } from '@engram/common/missing';
import { factsMax, lookalikeFields, lookalikesLeftBy, printLookalikes } from './mentions.js';

export interface ForgetOptions extends RemoteOptions {
  readonly space?: string;
  readonly dryRun?: boolean;
}

/** What was forgotten for one id or key, or would be. */
interface Outcome {
  /** As they were stored, the named one first. Empty if there was none, or if the API key may not read it. */
  readonly memories: readonly Copy[];
  /** How many memories went besides the one that was named. */
  readonly derived: number;
  readonly exchanges: number;
  /** The earlier versions that stay. */
  readonly spared?: readonly Copy[];
  /** Set by a dry run. */
  readonly wouldForget?: readonly string[];
}

/**
 * Forgets the memories one after the other. A failure is printed and does not stop the others. Repeating the command
 * is safe.
 *
 * @returns the exit code
 */
export async function forgetIds(
  cli: Cli,
  client: ApiClient,
  ids: readonly string[],
  options: ForgetOptions,
): Promise<number> {
  const going = new Set(ids);
  const left: Copy[] = [];
  let code: number = exitCodes.ok;
  for (const [index, id] of ids.entries()) {
    try {
      const outcome = await forgetId(client, id, options);
      for (const memory of outcome.memories) going.add(memory.id);
      const facts = index < factsMax ? outcome.memories.slice(0, 1) : [];
      const lookalikes = await lookalikesLeftBy(client, options.space, facts, going);
      left.push(...lookalikes);
      printOutcome(cli, { id }, outcome, lookalikes, options);
    } catch (error) {
      code = reportFailure(cli, error, options.json === true);
    }
  }
  const staying = left.filter(({ id }) => !going.has(id));
  printLookalikes(cli, staying, options);
  return code;
}

export async function forgetKey(cli: Cli, client: ApiClient, key: string, options: ForgetOptions): Promise<number> {
  const { space } = options;
  const present = await client.getByKey(key, space).catch((error: unknown) => {
    // A key that never had a memory is more likely mistyped than meant.
    if (isForbidden(error) || (isAbsent(error) && saysForgotten(error))) return undefined;
    throw error;
  });
  const memories = present === undefined ? [] : [copyOf(present)];
  let outcome: Outcome;
  if (options.dryRun === true) {
    const wouldForget = await client.previewForget({ key }, space);
    outcome = { memories, derived: 0, exchanges: wouldForget.length - memories.length, wouldForget };
  } else {
    outcome = { memories, derived: 0, exchanges: await client.forgetByKey(key, space) };
  }
  const lookalikes = await lookalikesLeftBy(client, space, memories, new Set(memories.map(({ id }) => id)));
  printOutcome(cli, { key }, outcome, lookalikes, options);
  printLookalikes(cli, lookalikes, options);
  return exitCodes.ok;
}

async function forgetId(client: ApiClient, id: string, { space, dryRun }: ForgetOptions): Promise<Outcome> {
  const get = (each: string): Promise<Copy | undefined> =>
    client.get(each, space).then(copyOf, (error: unknown) => {
      // An API key may forget what it cannot read.
      if (isAbsent(error) || isForbidden(error)) return undefined;
      throw error;
    });
  const reads = { get, search: searchWith(client, space) };
  const named = await presentMemoryOf(reads, id);
  const { going = [], spared = [] } = named === undefined ? {} : await whatAForgetTakes(reads, named);
  const memories = going.toReversed();
  const ids = named === undefined ? [id] : going.map((memory) => memory.id);
  const derived = ids.length - 1;
  let outcome: Outcome;
  if (dryRun === true) {
    const previews = await inBatches(ids, callsAtOnce, (each) => client.previewForget({ id: each }, space));
    const wouldForget = [...new Set(previews.flat())];
    outcome = { memories, derived, exchanges: wouldForget.length - memories.length, wouldForget };
  } else {
    let exchanges = 0;
    for (const each of ids) exchanges += await client.forget(each, space);
    outcome = { memories, derived, exchanges };
  }
  const present = await laterValueOf(id, get);
  if (present === undefined) return { ...outcome, spared };
  throw new EngramError('version_conflict', `That version was replaced; its key has ${present.id}.`, {
    hint: 'The key keeps its value. To remove that too, forget the present version.',
  });
}

function printOutcome(
  cli: Cli,
  named: { readonly id: string } | { readonly key: string },
  { derived, exchanges, wouldForget, spared = [] }: Outcome,
  lookalikes: readonly Copy[],
  { json }: ForgetOptions,
): void {
  for (const { id } of spared) print(cli.stderr, `note: the earlier version ${id} belongs elsewhere, and stays`);
  if (json === true) {
    const fields = {
      ...named,
      forgotten: wouldForget === undefined,
      ...(wouldForget && { would_forget: wouldForget }),
      ...(derived > 0 && { pins: derived }),
      ...(exchanges > 0 && { exchanges }),
      ...lookalikeFields(lookalikes),
    };
    print(cli.stdout, jsonText(fields));
    return;
  }
  const name = 'id' in named ? named.id : `the key ${named.key}`;
  if (wouldForget?.length === 0) {
    print(cli.stdout, harmless(`would forget nothing: ${name} is forgotten already`));
    return;
  }
  const parts = [
    name,
    ...(derived > 0 ? [counted(derived, 'other version')] : []),
    ...(exchanges > 0 ? [`${counted(exchanges, 'exchange')} that stored it`] : []),
  ];
  print(cli.stdout, harmless(`${wouldForget ? 'would forget' : 'forgot'} ${parts.join(' and ')}`));
  if (wouldForget !== undefined && parts.length > 1) for (const id of wouldForget) print(cli.stdout, `  ${id}`);
}

const isForbidden = (error: unknown): boolean => error instanceof EngramError && error.code === 'forbidden';
