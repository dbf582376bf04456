/** The widgets in the text of an answer of ChatGPT. */
import { fieldsIn, fieldsOf, valueIn, wordsIn, type Shown } from './chat-tree.js';
import { isText } from './entries.js';

/** U+E202 divides the kind and the values. */
const marker = /\uE200([^\uE200\uE201]*)\uE201/g;
/** Older citations, and the characters around a cited passage. */
const citationMarks = /【\d+(?::\d+)?†[^【】]*】|[\uE200-\uE206]/g;
const citationOrImages = /^(\w*cite|i|image_group)$/;
/** Stands for a result of a search, such as `turn0product1`. */
const reference = /^turn\d+[a-z_]+\d+(,|$)/;

/** The text with the words of each widget in its place, and the kinds whose words are not known. */
export function shownInAnswer(answer: string): Shown[] {
  const unknown: Shown[] = [];
  const text = answer.replace(marker, (_all, inner: string) => {
    const [kind = '', ...values] = inner.split('\uE202');
    const words = wordsOfMarker(kind, values);
    if (words === undefined) unknown.push({ kind: 'unknown', name: nameOf(kind, values) });
    return words ?? '';
  });
  return [text.replace(citationMarks, ''), ...unknown];
}

function wordsOfMarker(kind: string, [first = '', second]: readonly string[]): string | undefined {
  if (citationOrImages.test(kind)) return '';
  if (kind === 'url') return second?.startsWith('http') === true ? `${first} (${second})` : first;
  if (kind === 'video' || kind === 'navlist') return reference.test(first) ? '' : first;
  if (kind === 'products') return productsIn(first);
  if (kind === 'genui') return formulaIn(first);
  if (!kind.endsWith('entity')) return undefined;
  const entity = valueIn(first);
  return Array.isArray(entity) && isText(entity[1]) ? entity[1] : undefined;
}

/** Each product may have a tag, such as "Quietest". */
function productsIn(json: string): string | undefined {
  const { selections, tags } = fieldsIn(json);
  if (!Array.isArray(selections)) return undefined;
  const lines = selections.map((selection: unknown, at) => {
    const words = wordsIn([selection, Array.isArray(tags) ? tags[at] : undefined]);
    return words.filter((word) => !reference.test(word)).join(': ');
  });
  return lines.filter(isText).join('\n');
}

function formulaIn(json: string): string | undefined {
  const contents = Object.values(fieldsIn(json)).map((widget) => fieldsOf(widget)['content']);
  return contents.length > 0 && contents.every(isText) ? contents.join('\n') : undefined;
}

function nameOf(kind: string, [first = '']: readonly string[]): string {
  return kind === 'genui' ? [kind, ...Object.keys(fieldsIn(first))].join(' ') : kind;
}
