/** The facts that a transcript shows. A node keeps no text of a forgotten fact, so only the transcript says which exchanges have it. */
import { isMemoryId } from '@engram/kernel';
import { analyse } from '@engram/memory/core';
import { filePrefixIn } from '@engram/api/origins';
import { restating, wordingOf, type Wording } from '@engram/api/repeats';
import { isObject, isText, type Exchange, type Fields, type QuotedFact } from './entries.js';

export interface SeenFact extends QuotedFact {
  readonly kind: 'fact';
  /** Whether the agent has remembered or forgotten it here. The user may have said it in any words. */
  readonly isWritten: boolean;
}

/** Of one conversation. */
const factsMax = 5_000;
const tool = /^mcp__.+__(remember|forget|recall|list_memories|memory_history)$/;
/** See `hook-text.ts`. */
const hookHeading = /^(?:Notes|Memories).* from earlier sessions/;
const hookLine = /^- \d{4}-\d\d-\d\d(?: ([^\s(]\S*))?(?: \((.*?)\))?: (.+)$/gm;
const importedSource = /^a chat|\.(?:md[cx]?|markdown)$/i;
const dictation = /\bremember(?: that|:) (.+)/i;
/** "Forget the tests for now" withdraws nothing. */
const withdrawal =
  /(?<!(?:n['’]t|not|never) )\bforget (?:about )?(?:(?:it|that|this)(?: again| now| please)?\s*(?:[.,;:!?]|$)|what I\b)/im;

export const termsOf = (text: string): readonly string[] => analyse(text).terms;

export function restatedBy({ parts }: Exchange): (fact: Wording) => boolean {
  let restates: ReturnType<typeof restating> | undefined;
  return (fact) => (restates ??= restating(parts.map(({ content }) => content).join('\n'), termsOf))(fact);
}

/** Reads what Claude Code records of Engram's tools and hooks. */
export class FactReader {
  /** Those without a result so far. */
  readonly #calls = new Map<unknown, { readonly name: string; readonly input: Fields }>();

  read({ message, attachment }: Fields): SeenFact[] {
    const added = isObject(attachment) ? [attachment['content']].flat().filter(isText) : [];
    const blocks = isObject(message) ? objectsIn(message['content']) : [];
    // A sync removes notes, which must not take chats along.
    return [...added.flatMap(factsOfHook), ...blocks.flatMap((block) => this.#factsOf(block))].filter(
      ({ id }) => id === undefined || (isMemoryId(id) && filePrefixIn(id) === undefined),
    );
  }

  #factsOf({ id, name: called, input, tool_use_id: answered, content }: Fields): SeenFact[] {
    const name = isText(called) ? tool.exec(called)?.[1] : undefined;
    if (name !== undefined && isText(id) && isObject(input)) this.#calls.set(id, { name, input });
    const call = this.#calls.get(answered);
    if (call === undefined) return [];
    this.#calls.delete(answered);
    const result = resultIn(content);
    const shown = objectsIn(result['memories'] ?? result['similar']).flatMap((memory) => factOf(memory, false));
    return ['remember', 'forget'].includes(call.name)
      ? [...factOf({ ...call.input, ...result }, true), ...shown]
      : shown;
  }
}

export class ConversationFacts {
  readonly #seen = new Map<string, { readonly fact: QuotedFact; readonly wording: Wording }>();
  #dictated: string | undefined;

  add(fact: QuotedFact): void {
    const key = fact.id ?? fact.text;
    if (fact.text !== '' && !this.#seen.has(key) && this.#seen.size < factsMax)
      this.#seen.set(key, { fact, wording: wordingOf(fact.text, termsOf) });
  }

  /** Some transcripts lack the results of tools. They still show that the user dictates a fact and then withdraws it. */
  hear(said: string): void {
    if (this.#dictated !== undefined && withdrawal.test(said)) this.add({ text: this.#dictated });
    this.#dictated = dictation.exec(said)?.[1] ?? this.#dictated;
  }

  linked(exchange: Exchange): Exchange {
    const restates = restatedBy(exchange);
    const restated = [...this.#seen.values()].flatMap(({ fact, wording }) => (restates(wording) ? fact : []));
    return { ...exchange, facts: [...exchange.facts, ...restated] };
  }
}

function factsOfHook(added: string): SeenFact[] {
  return [...(hookHeading.test(added) ? added.matchAll(hookLine) : [])].flatMap(([, id, source = '', text]) =>
    id === undefined && importedSource.test(source)
      ? []
      : { kind: 'fact', id, text: text!.replace(/ \S*…"?$|\[secret\]/g, ''), isWritten: false },
  );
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

const objectsIn = (value: unknown): Fields[] => [value].flat().filter(isObject);
