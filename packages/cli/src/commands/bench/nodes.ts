/** The nodes that a benchmark calls, and their CPU time. */
import { EngramError } from '@engram/kernel';
import { print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { round, type ProcessorCost } from './report.js';

/** The addresses of the other nodes that are alive. It warns of those that cannot be called. */
export async function otherAddresses(cli: Cli, client: ApiClient): Promise<readonly string[]> {
  const { addresses, hidden } = await otherNodes(client);
  for (const id of hidden)
    print(
      cli.stderr,
      `warning: ${id} serves HTTP only on its own machine (server.http_bind), so it gets only forwarded requests`,
    );
  return addresses;
}

/** Processor time of all nodes since they started. Undefined if a node does not say it, such as to a key without `monitor`. */
export async function processorSeconds(client: ApiClient): Promise<number | undefined> {
  let others: readonly ApiClient[] = [];
  try {
    const { addresses, hidden } = await otherNodes(client);
    if (hidden.length > 0) return undefined;
    others = addresses.map((address) => client.at(address));
    const metrics = await Promise.all([client, ...others].map((node) => node.metrics()));
    return metrics.reduce((sum, text) => sum + Number(/^process_cpu_seconds_total (\S+)$/m.exec(text)?.[1]), 0);
  } catch (error) {
    if (error instanceof EngramError) return undefined;
    throw error;
  } finally {
    for (const node of others) node.close();
  }
}

export async function costOf(
  client: ApiClient,
  before: number | undefined,
  requests: number,
): Promise<ProcessorCost | undefined> {
  const seconds = (await processorSeconds(client))! - before!;
  // Not a number if a node did not say it, and negative if one has restarted.
  if (!(seconds > 0) || requests === 0) return undefined;
  const { durability } = await client.status();
  return { ms_per_request: round((seconds * 1_000) / requests), copies: durability.copies_wanted };
}

/** The other nodes that are alive: the addresses of those that can be called, and the ids of the rest. */
async function otherNodes(client: ApiClient): Promise<Record<'addresses' | 'hidden', readonly string[]>> {
  const others = (await client.members()).members.filter(({ self, state }) => !self && state === 'alive');
  return {
    addresses: others.flatMap(({ http }) => http ?? []),
    hidden: others.filter(({ http }) => http === undefined).map(({ id }) => id),
  };
}
