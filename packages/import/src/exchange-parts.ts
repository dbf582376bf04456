/** Makes the memories of the exchanges of one conversation. */
import { shorten } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { maskSecrets } from '@engram/agents/secrets';
import { isObject, isText, type Exchange, type Fields } from './entries.js';
import { split } from './split-text.js';
import type { Saying } from './turn.js';

export interface TranscriptOptions {
  readonly home: string;
  readonly keepsSecrets: boolean;
  /** Undefined for standard input. */
  readonly file?: { readonly path: string; readonly modifiedMs: number };
  /** Goes in front of each place, to tell the files of a folder apart. */
  readonly shown?: string;
}

/** Each further part of a long exchange begins with this much of the request. */
const requestCharacters = 120;

export class ExchangeParts {
  readonly #options: TranscriptOptions;
  #whenMs: number | undefined;

  constructor(options: TranscriptOptions) {
    this.#options = options;
  }

  /** Takes the exchanges in their order. */
  of(
    sayings: readonly Pick<Saying, 'speaker' | 'text'>[],
    requestMs: number | undefined,
    details: Fields,
  ): Pick<Exchange, 'parts' | 'secrets'> {
    const { file, keepsSecrets } = this.#options;
    const masked = sayings.map(({ text }) => (keepsSecrets ? { text, count: 0 } : maskSecrets(text)));
    // An answer that was stopped may end in half a character, which a node refuses.
    const whole = sayings.map(({ speaker }, at) => `${speaker}: ${masked[at]!.text.toWellFormed()}`).join('\n\n');
    const metadata = {
      [metadataKeys.writtenBy]: 'user and assistant',
      ...(file && { [metadataKeys.source]: file.path }),
      ...details,
    };
    const request = shorten(whole.split('\n', 1)[0]!, requestCharacters);
    const parts = [...split(whole)].map((part, at) => {
      // Recall finds the neighbours of a memory by its time, so each one is later than the last.
      const statedMs = requestMs ?? this.#whenMs ?? file?.modifiedMs;
      this.#whenMs = statedMs && Math.max(statedMs, (this.#whenMs ?? 0) + 1);
      const when = this.#whenMs && new Date(this.#whenMs).toISOString();
      return { content: at === 0 ? part : `${request}\n\n… ${part.trimStart()}`, ...(when && { when }), metadata };
    });
    return { parts, secrets: masked.reduce((sum, { count }) => sum + count, 0) };
  }
}

/** Ends the first memory of a conversation, because recall does not search the metadata. Empty without a title. */
export function titleLineOf({ metadata }: { readonly metadata?: unknown }): string {
  const title = isObject(metadata) && metadata['title'];
  return isText(title) ? `\n\n(chat: ${title})` : '';
}

/** The text of a memory without its title, so that a renamed conversation is the same one. */
export function spokenIn(memory: { readonly content?: unknown; readonly metadata?: unknown }): string {
  const content = String(memory.content);
  const titleLine = titleLineOf(memory);
  return content.endsWith(titleLine) ? content.slice(0, content.length - titleLine.length) : content;
}
