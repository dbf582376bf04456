/** Finds the exchanges of chats that seem to mention a fact, so that whoever forgets the fact can decide about them. */
import { textStart } from '@engram/kernel';
import { filePrefixIn, isOfChat } from '../origins.js';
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
  return (await search({ text, superseded: true }, windows[1])).memories
    .map(({ memory }) => memory)
    .filter(({ id, content }) => isOfChat(id) && restating(content, termsOf)(wording));
}
