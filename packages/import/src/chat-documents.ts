/** Canvases, artifacts and reports. An export has their first text and the edits, and an answer shows the result. */
import type { Document, Edits, Shown } from './chat-tree.js';
import { isText } from './entries.js';

/** Each edit repeats its document. Beyond this many characters in a chat, only the new text of an edit is kept. */
const repeatedCharactersMax = 32 * 1_048_576;

/** Of one chat. */
export class ChatDocuments {
  hasLooseEdit = false;
  readonly #byKey = new Map<unknown, Document>();
  #latestKey: unknown;
  #repeated = 0;

  /** Takes the answers in their order. A document appears once in an answer, as it was after its last change there. */
  textOf(messages: readonly (readonly Shown[])[]): string {
    const resolved = messages.map((message) => message.flatMap((shown) => this.#resolve(shown)));
    const all = resolved.flat();
    const final = new Map(all.flatMap((each) => (typeof each === 'string' ? [] : [[each.key, each] as const])));
    const said = new Set(all);
    const textsOf = (each: string | Document): string[] => {
      if (typeof each === 'string') return [each];
      if (final.get(each.key) !== each || said.has(each.text)) return [];
      return [isText(each.title) ? `${each.title}:\n${each.text}` : each.text];
    };
    const texts = resolved.map((message) => message.flatMap(textsOf).join('\n\n').trim());
    return texts.filter(isText).join('\n\n');
  }

  #resolve(shown: Shown): (string | Document)[] {
    if (typeof shown === 'string') return [shown];
    if (shown.kind === 'edits') return this.#edit(shown);
    if (shown.kind !== 'document') return [];
    if (shown.isFinal !== true) this.#keep(shown);
    return [shown];
  }

  #edit({ key = this.#latestKey, edits }: Edits): (string | Document)[] {
    const before = this.#byKey.get(key) ?? { kind: 'document', key, title: undefined, text: '' };
    const loose: string[] = [];
    let { text } = before;
    for (const edit of edits) {
      const edited = this.#repeated < repeatedCharactersMax ? edit.applyTo(text) : undefined;
      if (edited === undefined) loose.push(edit.newText);
      else text = edited;
      this.#repeated += text.length;
    }
    if (loose.length > 0) this.hasLooseEdit = true;
    if (text === before.text) return loose;
    const after = { ...before, text };
    this.#keep(after);
    return [after, ...loose];
  }

  #keep(document: Document): void {
    this.#byKey.set(document.key, document);
    this.#latestKey = document.key;
  }
}
