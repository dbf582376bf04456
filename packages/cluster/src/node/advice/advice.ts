import { EngramError, type Log } from '@engram/kernel';
import { audiences, remedies, type Audience, type Remedy } from './remedies.js';

/** Words the remedies in whatever leaves a node for one audience: its errors, its state and its log. */
export class Advice {
  readonly #rows: readonly { readonly parts: readonly string[]; readonly words: string }[];

  constructor(audience: Audience = 'server') {
    this.#rows = remedies.flatMap((remedy) => {
      const words = wordsFor(audience, remedy);
      return words === remedy.server ? [] : [{ parts: remedy.server.split('…'), words }];
    });
  }

  text(text: string): string {
    return this.#rows.reduce((result, { parts, words }) => replaced(result, parts, words), text);
  }

  readonly rethrow = (error: unknown): never => {
    throw this.#error(error);
  };

  log(log: Log): Log {
    const at = (level: 'warn' | 'error') => (details: object, message: string) =>
      log[level]('err' in details ? { ...details, err: this.#error(details.err) } : details, this.text(message));
    return { info: (details, message) => log.info(details, message), warn: at('warn'), error: at('error') };
  }

  #error(error: unknown): unknown {
    if (!(error instanceof EngramError)) return error;
    const [message, hint] = [this.text(error.message), this.text(error.hint)];
    if (message === error.message && hint === error.hint) return error;
    const cause = 'cause' in error && { cause: error.cause };
    return new EngramError(error.code, message, { hint, details: error.details, ...cause });
  }
}

function wordsFor(audience: Audience, remedy: Remedy): string {
  return remedy[audience] ?? wordsFor(audiences[audience]!, remedy);
}

function replaced(text: string, parts: readonly string[], words: string): string {
  const start = text.indexOf(parts[0]!);
  if (start < 0) return text;
  const values: string[] = [];
  let end = start + parts[0]!.length;
  for (const part of parts.slice(1)) {
    const at = text.indexOf(part, end);
    if (at < 0) return text;
    values.push(text.slice(end, at));
    end = at + part.length;
  }
  return text.slice(0, start) + words.replaceAll('…', () => values.shift()!) + text.slice(end);
}
