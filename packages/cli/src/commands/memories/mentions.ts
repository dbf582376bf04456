/** Names the memories that stay although they resemble what is forgotten or corrected. */
import { distinct } from '@engram/kernel/internal/values';
import { inBatches } from '@engram/common/in-batches';
import { isOfChat } from '@engram/agents/origins';
import { callsAtOnce, lookalikesOf, unlessBug, type Copy } from '@engram/agents/repeats';
import { maskedPart } from '@engram/agents/secrets';
import { searchWith } from '@engram/contract/client/node-search';
import { harmless, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { forgetCommandFor, type Place } from '@engram/agents/forget-command';
import { oneLine } from '@engram/terminal/tables';

type Fact = Pick<Copy, 'id' | 'content'>;

/** Each one costs a recall. */
export const factsMax = 100;
const shownMax = 20;

/**
 * Finds nothing if the node refuses, because a key may forget what it cannot read.
 *
 * @param going The ids that are forgotten.
 */
export async function lookalikesLeftBy(
  client: ApiClient,
  space: string | undefined,
  facts: readonly Fact[],
  going: ReadonlySet<string>,
): Promise<Copy[]> {
  if (facts.length === 0) return [];
  const { termsOf } = await import('@engram/import/chat-facts');
  const search = searchWith(client, space);
  const found = await inBatches(facts.slice(0, factsMax), callsAtOnce, (fact) =>
    lookalikesOf(search, fact, going, termsOf).catch(unlessBug),
  );
  const kinds = ['sameText', 'chats', 'similar'] as const;
  return distinct(
    kinds.flatMap((kind) => found.flatMap((each) => each?.[kind] ?? [])),
    ({ id }) => id,
  );
}

export function lookalikeFields(memories: readonly Fact[]): { mentioned_in?: string[]; similar?: string[] } {
  const ids = memories.map(({ id }) => id);
  const exchanges = ids.filter(isOfChat);
  const others = ids.filter((id) => !isOfChat(id));
  return { ...(exchanges.length > 0 && { mentioned_in: exchanges }), ...(others.length > 0 && { similar: others }) };
}

export function printLookalikes(cli: Cli, memories: readonly Fact[], place: Place): void {
  if (memories.length === 0 || place.json === true) return;
  const all = distinct(memories, ({ id }) => id);
  const shown = all.slice(0, shownMax);
  print(cli.stderr, 'note: these memories have the same or similar words, and stay:');
  for (const { id, content } of shown) print(cli.stderr, `  ${id}  ${oneLine(maskedPart(content, 0, 1_000), 100)}`);
  if (all.length > shownMax) print(cli.stderr, `  … and ${all.length - shownMax} more, which a recall finds`);
  // They may be another project's, or the present value, so the command must not be one to paste as it is.
  print(cli.stderr, harmless(`if you mean one of them too: ${forgetCommandFor([], place)} -- ID`));
}
