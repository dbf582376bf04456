/** The order in which agents get the hits of a recall: imported notes and chats do not bury what somebody has stated. */
import type { Wire } from '@engram/contract/wire';
import { preferring, type Copy, type Hit } from '@engram/agents/repeats';

type Answer = Wire<'RecallAnswer'>;
type Request = Wire<'RecallBody'>;

export const defaultLimit = 10;

export async function factsFirst(recall: (request: Request) => Promise<Answer>, request: Request): Promise<Answer> {
  const found = new Map<string, Answer['memories'][number]>();
  const search = preferring(undefined, async ({ metadata }, limit) => {
    const cue = { ...request.cue, ...(metadata && { metadata: { ...request.cue.metadata, ...metadata } }) };
    const answer = await recall({ ...request, cue, limit });
    const memories = answer.memories.map((hit): Hit => {
      const { content, tags, score, confidence } = hit;
      // Two spaces may have the same id.
      const id = `${hit.id} ${hit.memory_space}`;
      found.set(id, hit);
      const memory: Copy = { id, content, tags, whenMs: Date.parse(hit.when), storedAtMs: Date.parse(hit.stored_at) };
      return { memory, score, confidence };
    });
    return { answer, partial: answer.partial, memories };
  });
  const { answer, memories } = await search({ text: request.cue.text ?? '' }, request.limit ?? defaultLimit);
  const hits = memories.map(({ memory, score }) => ({ ...found.get(memory.id)!, score }));
  const confidence = Math.min(answer.confidence, Math.max(0, ...hits.map((hit) => hit.confidence)));
  return { ...answer, memories: hits, confidence };
}
