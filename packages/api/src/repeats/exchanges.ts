/** Finds the exchanges of chats that seem to mention a fact, so that whoever forgets the fact can decide about them. */
import { textStart } from '@engram/kernel';
import { filePrefixIn, isOfChat, originKeys, withoutVersion } from '../origins.js';
import type { TermsOf } from './close-texts.js';
import type { Copy } from './copies.js';
import { restating, wordingOf } from './restated.js';
import { cueCharactersMax, windows, type Search } from './search.js';
import { statementOf } from './task-words.js';

export async function exchangesMentioning(
  search: Search,
  fact: Pick<Copy, 'id' | 'content'>,
  termsOf: TermsOf,
): Promise<Copy[]> {
  const text = textStart(statementOf(fact.content).trim(), cueCharactersMax);
  if (text === '' || filePrefixIn(fact.id) !== undefined) return [];
  const wording = wordingOf(text, termsOf);
  // Release 0.5.0 has linked the exchange that stored the fact, in whichever words, just like those that resemble it.
  const match = { [originKeys.similarFacts]: { eq: withoutVersion(fact.id) } };
  const [linked, similar] = await Promise.all([
    search({ match, superseded: true }, windows[1]),
    search({ text, superseded: true }, windows[1]),
  ]);
  const hits = [
    ...linked.memories.filter(({ memory }) => isOfChat(memory.id)),
    ...similar.memories.filter(({ memory }) => isOfChat(memory.id) && restating(memory.content, termsOf)(wording)),
  ];
  return [...new Map(hits.map(({ memory }) => [memory.id, memory])).values()];
}
