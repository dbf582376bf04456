/** The calls with which ChatGPT writes a canvas. An edit is a regular expression of Python, with a template. */
import { Script, createContext } from 'node:vm';
import { fieldsIn, objectsIn, type Edit, type Shown } from './chat-tree.js';
import { isText, type Fields } from './entries.js';

/** A pattern from a file may backtrack for years, and only a script can be stopped. */
const searchesMsMax = 5_000;
const search = new Script('replace()');
let context: { replace?: () => string | undefined } | undefined;

/** An edit that inserts at every position must not fill the memory. */
const insertedCharactersMax = 16 * 1_048_576;
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '\\': '\\' };

/** Of one chat. */
export class Canvases {
  #searchedMs = 0;

  /** @param key The id of the canvas, if the export has it. */
  shownBy(call: string, json: string, key: unknown, messageId: string): Shown[] {
    const { name, content, updates, comments } = fieldsIn(json);
    if (typeof content === 'string') return [{ kind: 'document', key: key ?? messageId, title: name, text: content }];
    const edits = objectsIn(updates).map((update) => this.#editOf(update));
    if (edits.length > 0) return [{ kind: 'edits', key, edits }];
    const remarks = objectsIn(comments).map(({ comment }) => comment);
    if (remarks.some(isText)) return remarks.filter(isText);
    return [{ kind: 'unknown', name: call }];
  }

  #editOf({ pattern, replacement, multiple }: Fields): Edit {
    const template = typeof replacement === 'string' ? replacement : '';
    return {
      newText: template,
      applyTo: (text) => {
        if (pattern === '.*') return expand(template, [text]);
        if (typeof pattern !== 'string') return undefined;
        return this.#inTime(() => replace(text, pattern, template, multiple === true));
      },
    };
  }

  /** Undefined also for a pattern that JavaScript does not understand. */
  #inTime(work: () => string | undefined): string | undefined {
    if (this.#searchedMs >= searchesMsMax) return undefined;
    context ??= createContext();
    context.replace = work;
    const startMs = performance.now();
    try {
      return search.runInContext(context, { timeout: searchesMsMax }) as string | undefined;
    } catch {
      return undefined;
    } finally {
      this.#searchedMs += performance.now() - startMs;
    }
  }
}

function replace(text: string, pattern: string, template: string, isMultiple: boolean): string | undefined {
  const [, flags = '', source = ''] = /^(?:\(\?([ims]+)\))?(.*)$/s.exec(pattern)!;
  const expression = new RegExp(source, `gs${flags.replaceAll('s', '')}`);
  let result = '';
  let done = 0;
  let matches = 0;
  for (const match of text.matchAll(expression).take(isMultiple ? Infinity : 1)) {
    result += text.slice(done, match.index) + expand(template, match);
    done = match.index + match[0].length;
    matches += 1;
    if (result.length - done > insertedCharactersMax) return undefined;
  }
  return matches === 0 ? undefined : result + text.slice(done);
}

function expand(template: string, groups: readonly (string | undefined)[]): string {
  return template.replace(
    /\\(?:([1-9]\d?)|g<(\d+)>|([nrt\\]))/g,
    (all, short?: string, long?: string, letter?: string) => {
      if (letter !== undefined) return escapes[letter]!;
      const group = Number(short ?? long);
      return group < groups.length ? (groups[group] ?? '') : all;
    },
  );
}
