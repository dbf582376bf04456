/** Finds the memories that resemble one, so that whoever forgets or corrects it can decide about them. Nothing here changes them. */
import { textStart } from '@engram/kernel/internal/core';
import { factsOf, filePrefixIn, isOfChat, originKeys, withoutVersion } from '../origins.js';
import { closenessTo, type TermsOf } from './close-texts.js';
import { textKey, type Copy } from './copies.js';
import { restating, wordingOf } from './restated.js';
import { cueCharactersMax, unlessBug, windows, type Search } from './search.js';
import { statementOf } from './task-words.js';

type Fact = Pick<Copy, 'id' | 'content'>;

export interface Lookalikes {
  readonly sameText: readonly Copy[];
  /** The best few that say nearly the same. */
  readonly similar: readonly Copy[];
  /** The exchanges of chats that seem to mention it. */
  readonly chats: readonly Copy[];
  /** False if further memories may have the same text. */
  readonly isComplete: boolean;
}

const similarMax = 3;

/**
 * Includes superseded memories, because their text stays too.
 *
 * @param going The ids that the call forgets. They are left out, and so are the exchanges that go with them.
 */
export async function lookalikesOf(
  search: Search,
  fact: Fact,
  going: ReadonlySet<string>,
  termsOf: TermsOf,
): Promise<Lookalikes> {
  const [{ found, isComplete }, linked] = await Promise.all([
    recallByText(search, fact.content, true),
    linkedByEarlierRelease(search, fact),
  ]);
  const links = new Set([...going].map(withoutVersion));
  const stays = (memory: Copy): boolean =>
    !going.has(memory.id) && !(isOfChat(memory.id) && factsOf(memory).some((link) => links.has(link)));
  const key = textKey(fact.content);
  const staying = found.filter(stays);
  const others = staying.filter(({ content }) => textKey(content) !== key);

  const isClose = closenessTo(fact.content, termsOf);
  const wording = filePrefixIn(fact.id) === undefined ? wordingOf(fact.content, termsOf) : [];
  const mentioning = others.filter(({ id, content }) => isOfChat(id) && restating(content, termsOf)(wording));
  const chats = new Map([...linked.filter(stays), ...mentioning].map((exchange) => [exchange.id, exchange]));
  return {
    sameText: staying.filter(({ content }) => textKey(content) === key),
    similar: others.filter(({ id, content }) => !isOfChat(id) && isClose(content)).slice(0, similarMax),
    chats: [...chats.values()],
    isComplete,
  };
}

/** The memories with this text that no correction has replaced. */
export function currentCopiesOf(search: Search, content: string): Promise<Copy[]> {
  return copiesOf(search, content, false);
}

/** The memories with this text. */
export async function copiesOf(search: Search, content: string, superseded = true): Promise<Copy[]> {
  return (await recallByText(search, content, superseded)).copies;
}

async function recallByText(
  search: Search,
  content: string,
  superseded: boolean,
): Promise<{ readonly found: Copy[]; readonly copies: Copy[]; readonly isComplete: boolean }> {
  const text = textStart(statementOf(content).trim(), cueCharactersMax);
  if (text === '') return { found: [], copies: [], isComplete: true };
  const key = textKey(content);
  // Long exchanges rank low, so the search for what a forget leaves begins with a larger recall.
  const limits = superseded ? windows.slice(1) : windows;
  for (let step = 0; ; step++) {
    const limit = limits[step]!;
    const { memories, partial } = await search({ text, ...(superseded && { superseded }) }, limit);
    const found = memories.map(({ memory }) => memory);
    const copies = found.filter((memory) => textKey(memory.content) === key);
    // Copies differ in score by their tags and neighbours, so they need not be next to each other.
    const mayBeMore = found.length === limit && copies.length > (limit === windows[0] ? 1 : limit / 4);
    if (!mayBeMore || step === limits.length - 1) return { found, copies, isComplete: !mayBeMore && !partial };
  }
}

/** Release 0.5.0 has linked the exchange that stored a fact, in whichever words, just like those that resemble it. */
async function linkedByEarlierRelease(search: Search, { id }: Fact): Promise<Copy[]> {
  if (filePrefixIn(id) !== undefined) return [];
  const match = { [originKeys.similarFacts]: { eq: withoutVersion(id) } };
  // A cluster below format 4 refuses this filter.
  const found = await search({ match, superseded: true }, windows[1]).catch(unlessBug);
  return (found?.memories ?? []).map(({ memory }) => memory).filter((memory) => isOfChat(memory.id));
}
