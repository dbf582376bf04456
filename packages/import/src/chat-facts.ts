/** The facts that a transcript shows. A node keeps no text of a forgotten fact, so only the transcript says which exchanges have it. */
import { isMemoryId, parseRfc3339 } from '@engram/kernel/internal/core';
import { analyse } from '@engram/memory/internal/core';
import { filePrefixIn } from '@engram/agents/origins';
import { restating, wordingOf, type Wording } from '@engram/agents/repeats';
import { isObject, isText, type Exchange, type Fields, type StoredFact } from './entries.js';

export interface SeenFact extends StoredFact {
  readonly kind: 'fact';
  /** It may be cut. */
  readonly text: string;
  /** What a tool had to do with it. `named` is a call of `forget`, whatever came of that. The user may have said it in any words. */
  readonly use: 'shown' | 'written' | 'named' | 'forgotten';
}

export type UnlinkedExchange = Omit<Exchange, 'facts' | 'mentions' | 'isWithdrawn' | 'hasForgotten'>;

/** Of one conversation. */
const factsMax = 5_000;
const tool = /^mcp__.+__(remember|forget|recall|list_memories|memory_history)$/;
const dictation = /^(?:please,? )?remember(?: that|:) /i;
/** "Forget the tests for now" withdraws nothing. */
const withdrawal =
  /(?<!(?:n['’]t|not|never) )\bforget (?:about )?(?:(?:it|that|this)(?: again| now| please)?\s*(?:[.,;:!?]|$)|what I\b)/im;

export const termsOf = (text: string): readonly string[] => analyse(text).terms;

/** Reads what Claude Code records of Engram's tools. */
export class FactReader {
  /** Those without a result so far. */
  readonly #calls = new Map<unknown, { readonly name: string; readonly input: Fields }>();

  read({ message }: Fields): SeenFact[] {
    const blocks = isObject(message) ? objectsIn(message['content']) : [];
    return blocks.flatMap((block) => this.#factsOf(block)).filter(({ id }) => isMemoryId(id));
  }

  #factsOf({ id, name: called, input, tool_use_id: answered, content }: Fields): SeenFact[] {
    const name = isText(called) ? tool.exec(called)?.[1] : undefined;
    if (name !== undefined && isText(id) && isObject(input)) {
      this.#calls.set(id, { name, input });
      return name === 'forget' ? factsNamedIn(input, 'named') : [];
    }
    const call = this.#calls.get(answered);
    if (call === undefined) return [];
    this.#calls.delete(answered);
    const result = resultIn(content);
    if (call.name === 'forget') {
      const hasDeleted = result['forgotten'] === true || result['copies'] !== undefined;
      return hasDeleted ? factsNamedIn(call.input, 'forgotten') : [];
    }
    const shown = objectsIn(result['memories'] ?? result['similar']).flatMap((memory) => factOf(memory, 'shown'));
    if (call.name !== 'remember') return shown;
    const times = { storedAtMs: msOf(result['stored_at']), expiresAtMs: msOf(result['expires']) };
    const written = factOf({ id: result['id'], content: call.input['content'] }, 'written');
    return [...written.map((fact) => ({ ...fact, ...times })), ...shown];
  }
}

/** What one exchange has to do with facts. The following ones can add to it. */
export interface Heard {
  /** Those that it has stored or asked to forget. */
  readonly facts: StoredFact[];
  /** The ids of those that a tool has shown in it. */
  readonly shown: Set<string>;
  isWithdrawn: boolean;
}

const nothingHeard = (): Heard => ({ facts: [], shown: new Set(), isWithdrawn: false });

/** A sync removes notes, which must not take chats along. */
const isLinkable = (id: string): boolean => filePrefixIn(id) === undefined;

export class ConversationFacts {
  readonly #seen = new Map<string, Wording>();
  readonly #forgotten = new Set<string>();
  #present = nothingHeard();
  /** The last exchange in which the user has dictated a fact. */
  #dictating: Heard | undefined;

  beginExchange(): Heard {
    this.#present = nothingHeard();
    return this.#present;
  }

  add(fact: SeenFact): void {
    const { id, text, use } = fact;
    if (text !== '' && !this.#seen.has(id) && this.#seen.size < factsMax) this.#seen.set(id, wordingOf(text, termsOf));
    if (use === 'forgotten') this.#forgotten.add(id);
    else if (use === 'shown') this.#present.shown.add(id);
    else this.#present.facts.push(fact);
  }

  /** Some transcripts lack the results of tools. They still show that the user dictates a fact and then withdraws it. */
  hear(said: string): void {
    if (this.#dictating !== undefined && withdrawal.test(said)) this.#dictating.isWithdrawn = true;
    if (dictation.test(said.trim())) this.#dictating = this.#present;
  }

  linked(exchange: UnlinkedExchange, { facts, shown, isWithdrawn }: Heard): Exchange {
    let restates: ReturnType<typeof restating> | undefined;
    const mentions = [...this.#seen].flatMap(([id, wording]) => {
      restates ??= restating(exchange.parts.map(({ content }) => content).join('\n'), termsOf);
      return !facts.some((fact) => fact.id === id) && restates(wording) ? id : [];
    });
    // An agent often looks a fact up and quotes it, and forgets it only when the user has agreed.
    const quoted = mentions.filter((id) => shown.has(id));
    const links = facts.filter(({ id }) => isLinkable(id));
    return {
      ...exchange,
      facts: links,
      mentions: mentions.filter(isLinkable),
      isWithdrawn: isWithdrawn && links.length === 0,
      hasForgotten: [...facts.map(({ id }) => id), ...quoted].some((id) => this.#forgotten.has(id)),
    };
  }
}

function factOf({ id, content }: Fields, use: SeenFact['use']): SeenFact[] {
  return isText(id) ? [{ kind: 'fact', id, text: isText(content) ? content : '', use }] : [];
}

/** In the arguments of `forget`. */
function factsNamedIn({ id, also }: Fields, use: SeenFact['use']): SeenFact[] {
  return [id, also].flat().flatMap((each) => factOf({ id: each }, use));
}

/** A result is one line of JSON, to which the client may add a notice. */
function resultIn(content: unknown): Fields {
  const text = String(isText(content) ? content : objectsIn(content)[0]?.['text']);
  try {
    return objectsIn(JSON.parse(text.split('\n', 1)[0]!))[0] ?? {};
  } catch {
    return {};
  }
}

const msOf = (time: unknown): number | undefined => (isText(time) ? parseRfc3339(time) : undefined);

const objectsIn = (value: unknown): Fields[] => [value].flat().filter(isObject);
