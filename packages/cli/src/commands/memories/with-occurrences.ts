/** A recall with `--before` also finds what an agent has said before that time, and repeated since. */
import type { Wire } from '@engram/contract/wire';
import { groupBy, hiddenOccurrences, occurrencesLimit } from '@engram/agents/repeats';
import { copyOf, searchWith } from '@engram/contract/client/node-search';
import type { ApiClient } from '@engram/contract/client/api-client';
import { defaultLimit } from './facts-first.js';

type Answer = Wire<'RecallAnswer'>;
type Request = Wire<'RecallBody'>;

export async function withOccurrences(
  client: ApiClient,
  recall: (request: Request) => Promise<Answer>,
  request: Request,
): Promise<Answer> {
  const { cue, limit = defaultLimit } = request;
  const answer = await recall(request);
  const wider = await recall({ ...request, cue: { ...cue, superseded: true }, limit: occurrencesLimit(limit) });
  const hits = [...answer.memories];
  for (const ofSpace of groupBy(wider.memories, (hit) => hit.memory_space)) {
    const space = ofSpace[0]!.memory_space;
    const shown = answer.memories.filter((hit) => hit.memory_space === space).map(copyOf);
    const found = { shown, others: ofSpace.map(copyOf) };
    const hidden = await hiddenOccurrences(searchWith(client, space), found, Date.parse(cue.before!));
    hits.push(...ofSpace.filter((hit) => hidden.some(({ id }) => id === hit.id)));
  }
  if (hits.length === answer.memories.length && !wider.partial) return answer;
  return { ...(answer.partial ? answer : wider), memories: hits.sort((a, b) => b.score - a.score).slice(0, limit) };
}
