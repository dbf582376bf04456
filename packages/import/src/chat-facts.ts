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
  /** Whether the agent has remembered it here. The user may have said it in any words. */
  readonly isWritten: boolean;
}

export type UnlinkedExchange = Omit<Exchange, 'facts' | 'mentions' | 'isWithdrawn'>;

/** Of one conversation. */
const factsMax = 5_000;
const tool = /^mcp__.+__(remember|recall|list_memories|memory_history)$/;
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
    // A sync removes notes, which must not take chats along.
    return blocks
      .flatMap((block) => this.#factsOf(block))
      .filter(({ id }) => isMemoryId(id) && filePrefixIn(id) === undefined);
  }

  #factsOf({ id, name: called, input, tool_use_id: answered, content }: Fields): SeenFact[] {
    const name = isText(called) ? tool.exec(called)?.[1] : undefined;
    if (name !== undefined && isText(id) && isObject(input)) this.#calls.set(id, { name, input });
    const call = this.#calls.get(answered);
    if (call === undefined) return [];
    this.#calls.delete(answered);
    const result = resultIn(content);
    const shown = objectsIn(result['memories'] ?? result['similar']).flatMap((memory) => factOf(memory, false));
    if (call.name !== 'remember') return shown;
    const times = { storedAtMs: msOf(result['stored_at']), expiresAtMs: msOf(result['expires']) };
    const written = factOf({ id: result['id'], content: call.input['content'] }, true);
    return [...written.map((fact) => ({ ...fact, ...times })), ...shown];
  }
}

/** What one exchange has to do with facts. The following ones can add to it. */
export interface Heard {
  readonly facts: StoredFact[];
  isWithdrawn: boolean;
}

export class ConversationFacts {
  readonly #seen = new Map<string, Wording>();
  #present: Heard = { facts: [], isWithdrawn: false };
  /** The last exchange in which the user has dictated a fact. */
  #dictating: Heard | undefined;

  beginExchange(): Heard {
    this.#present = { facts: [], isWithdrawn: false };
    return this.#present;
  }

  add(fact: SeenFact): void {
    const { id, text, isWritten } = fact;
    if (!this.#seen.has(id) && this.#seen.size < factsMax) this.#seen.set(id, wordingOf(text, termsOf));
    if (isWritten) this.#present.facts.push(fact);
  }

  /** Some transcripts lack the results of tools. They still show that the user dictates a fact and then withdraws it. */
  hear(said: string): void {
    if (this.#dictating !== undefined && withdrawal.test(said)) this.#dictating.isWithdrawn = true;
    if (dictation.test(said.trim())) this.#dictating = this.#present;
  }

  linked(exchange: UnlinkedExchange, { facts, isWithdrawn }: Heard): Exchange {
    let restates: ReturnType<typeof restating> | undefined;
    const mentions = [...this.#seen].flatMap(([id, wording]) => {
      restates ??= restating(exchange.parts.map(({ content }) => content).join('\n'), termsOf);
      return !facts.some((fact) => fact.id === id) && restates(wording) ? id : [];
    });
    return { ...exchange, facts, mentions, isWithdrawn: isWithdrawn && facts.length === 0 };
  }
}

function factOf({ id, content }: Fields, isWritten: boolean): SeenFact[] {
  return isText(id) ? [{ kind: 'fact', id, text: isText(content) ? content : '', isWritten }] : [];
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
