/** Names the exchanges of chats that stay although they seem to mention what is forgotten. */
import { EngramError } from '@engram/kernel';
import { inBatches } from '@engram/api/in-batches';
import { factsOf, isOfChat, withoutVersion } from '@engram/api/origins';
import { callsAtOnce, exchangesMentioning, type Copy } from '@engram/api/repeats';
import { maskedPart } from '@engram/api/secrets';
import { searchWith } from '../agents/node-search.js';
import { harmless, print, type Cli } from '../cli.js';
import type { ApiClient } from '../connection/api-client.js';
import type { RemoteOptions } from '../connection/remote.js';
import { oneLine } from '../output/tables.js';

type Fact = Pick<Copy, 'id' | 'content'>;
type Place = RemoteOptions & { readonly space?: string };

/** Each one costs a recall. */
const factsMax = 100;
const shownMax = 20;

/**
 * Call it before the facts are forgotten. It finds nothing if the node refuses, because a key may forget what it cannot read.
 *
 * @param read Returns what is going to be forgotten.
 */
export async function mentionsOf(
  client: ApiClient,
  space: string | undefined,
  read: () => Promise<readonly Fact[]>,
): Promise<Copy[]> {
  try {
    const [first] = (await client.list({ space, cursor: 'turn.', limit: 1 })).memories;
    if (!first?.id.startsWith('turn.')) return [];
    const [facts, { termsOf }] = await Promise.all([read(), import('../import/chat-facts.js')]);
    const going = new Set(facts.map(({ id }) => withoutVersion(id)));
    const found = await inBatches(facts.filter(({ id }) => !isOfChat(id)).slice(0, factsMax), callsAtOnce, (fact) =>
      exchangesMentioning(searchWith(client, space), fact, termsOf),
    );
    const staying = found.flat().filter((exchange) => ![exchange.id, ...factsOf(exchange)].some((id) => going.has(id)));
    return [...new Map(staying.map((exchange) => [exchange.id, exchange])).values()];
  } catch (error) {
    if (error instanceof EngramError) return [];
    throw error;
  }
}

export const mentionFields = (exchanges: readonly Fact[]): { mentioned_in?: string[] } =>
  exchanges.length === 0 ? {} : { mentioned_in: exchanges.map(({ id }) => id) };

export function printMentions(cli: Cli, exchanges: readonly Fact[], place: Place): void {
  if (exchanges.length === 0 || place.json === true) return;
  const shown = exchanges.slice(0, shownMax);
  print(cli.stderr, 'note: these exchanges of chats have similar words, and stay:');
  for (const { id, content } of shown) print(cli.stderr, `  ${id}  ${oneLine(maskedPart(content, 0, 1_000), 100)}`);
  if (exchanges.length > shownMax)
    print(cli.stderr, `  … and ${exchanges.length - shownMax} more, which a recall finds`);
  print(
    cli.stderr,
    harmless(
      `to forget them too: ${forgetCommandFor(
        shown.map(({ id }) => id),
        place,
      )}`,
    ),
  );
}

/** With the options that lead to the same node and space. */
export function forgetCommandFor(ids: readonly string[], { url, dataDir, apiKeyFile, ca, space }: Place): string {
  const options = Object.entries({ url, 'data-dir': dataDir, 'api-key-file': apiKeyFile, ca, space }).flatMap(
    ([name, value]) => (value === undefined ? [] : `--${name} ${/^[\w.:/-]+$/.test(value) ? value : `"${value}"`}`),
  );
  return ['engram forget', ...options, ...ids].join(' ');
}
