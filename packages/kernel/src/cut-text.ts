/** Below this code unit no character combines with its neighbour. */
const firstCombining = 0x300;

/** Created on first use, because that loads Unicode tables. */
let graphemes: Intl.Segmenter | undefined;

/**
 * The start of a text, at most `lengthMax` UTF-16 code units long. The cut is between graphemes, so a letter keeps its
 * accents and an emoji its parts. It is between code points if the first grapheme alone is too long, or if the runtime
 * has no `Intl.Segmenter`.
 */
export function textStart(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  if (lengthMax <= 0) return '';
  if (text.charCodeAt(lengthMax - 1) < firstCombining && text.charCodeAt(lengthMax) < firstCombining)
    return text.slice(0, lengthMax);
  const betweenCodePoints = text.codePointAt(lengthMax - 1)! > 0xffff ? lengthMax - 1 : lengthMax;
  return text.slice(0, startOfGrapheme(text, lengthMax) || betweenCodePoints);
}

/**
 * A text of at most `lengthMax` UTF-16 code units, which ends in `…` if it was cut. Lone surrogates become U+FFFD,
 * because UTF-8 cannot hold them and strict JSON parsers refuse them.
 */
export function shorten(text: string, lengthMax: number): string {
  const cut = text.length <= lengthMax ? text : `${textStart(text, lengthMax - 1)}…`;
  return cut.replace(/\p{Surrogate}/gu, '\uFFFD');
}

function startOfGrapheme(text: string, at: number): number {
  if (typeof Intl === 'undefined' || Intl.Segmenter === undefined) return 0;
  graphemes ??= new Intl.Segmenter('en');
  // A boundary depends on nothing after the next code point.
  return graphemes.segment(text.slice(0, at + 2)).containing(at)?.index ?? 0;
}
