/** Pictures and drawings that a text embeds. Nobody reads them, and recall would find any short word in them. */
import { remark, type Entry } from './entries.js';

/** Takes the place of encoded data. It is stored, and `earlier-ids.ts` looks for it. */
export const dataMark = '[data]';

interface Kind {
  readonly what: string;
  readonly pattern: RegExp;
  /** Anything shorter may be an example or a key that its author wants to find again. */
  readonly charactersMin: number;
}

/** A repeated group takes room on the stack, so each has a bound. What lies beyond it is a further match. */
const encodedKinds: readonly Kind[] = [
  {
    what: 'a picture or file in a data: address',
    pattern: /(?<=\bdata:[\w.+/;=-]{0,100},)[\w+/%.~*!=-]+(?:\n[A-Za-z\d+/]{40}[A-Za-z\d+/=]*){0,50000}/g,
    charactersMin: 100,
  },
  {
    what: 'a long text in base64',
    // Without a lower-case letter before an upper-case one, it may be a sequence of genes, or a number.
    pattern:
      /(?<![A-Za-z\d+/])(?=[A-Za-z\d+/]{0,60}[a-z][A-Z])[A-Za-z\d+/]{60}[A-Za-z\d+/]*(?:\n[A-Za-z\d+/]{60}[A-Za-z\d+/]*){0,50000}=*/g,
    charactersMin: 4_096,
  },
  { what: 'the outline of a shape in SVG', pattern: /(?<=\sd=")[Mm][-\d.,A-Za-z ]+(?=")/g, charactersMin: 200 },
];

/** Obsidian's plugin lists the words of a drawing above it, and hides the drawing itself between two `%%`. */
const drawing: Kind = {
  what: 'the data of a drawing of Excalidraw',
  pattern:
    /^(?:#+ Drawing\n)?```(?:compressed-json\n|json\n(?=\s*\{\s*"type":\s*"excalidraw"))[^]*?(?:\n```$|$(?![^]))/gm,
  charactersMin: 0,
};

/** The text of a record, without what it has encoded. */
export function* withoutData(place: string, text: string): Generator<Entry, string> {
  let rest = text;
  for (const kind of encodedKinds) rest = yield* replaced(rest, kind, dataMark, () => place);
  return rest;
}

/** Every line keeps its number. */
export function* withoutDataInNotes(markdown: string, prefix: string): Generator<Entry, string> {
  const placeOf = (line: number): string => `${prefix}line ${line}`;
  let rest = markdown;
  if (/^excalidraw-plugin:/m.test(rest)) rest = yield* replaced(rest.replace(/^%%$/gm, ''), drawing, '', placeOf);
  for (const kind of encodedKinds) rest = yield* replaced(rest, kind, dataMark, placeOf);
  // Google Docs defines its pictures at the end of a file. Such a definition has no words left.
  return rest.replace(/^\[image\d+\]: <data:[^,\n]*,\[data\]>$/gm, '');
}

function* replaced(
  text: string,
  { what, pattern, charactersMin }: Kind,
  mark: string,
  placeOf: (line: number) => string,
): Generator<Entry, string> {
  let kept = '';
  let done = 0;
  let line = 1;
  for (const { 0: data, index } of text.matchAll(pattern)) {
    if (data.length < charactersMin) continue;
    const before = text.slice(done, index);
    line += lineEndsOf(before).length;
    yield remark(`${what} was left out`, placeOf(line));
    line += lineEndsOf(data).length;
    kept += before + mark + lineEndsOf(data);
    done = index + data.length;
  }
  return kept + text.slice(done);
}

const lineEndsOf = (text: string): string => text.replace(/[^\n]+/g, '');
