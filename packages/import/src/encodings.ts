/** Encodings other than Unicode: decodes one that the user has named, and judges whether Windows-1252 is a fair guess. */
import { describeValue } from '@engram/kernel/internal/core';
import { UsageError } from '@engram/common/usage-error';

export const encodingAdvice =
  'name its encoding with --encoding, such as windows-1250, windows-1251 or shift_jis, or save it as UTF-8 (in a spreadsheet, save as CSV UTF-8)';

/** The standard name for a label of `TextDecoder`. @throws UsageError for an unknown one */
export function encodingOf(label: string): string {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    throw new UsageError(
      `--encoding ${describeValue(label)} is not a known encoding`,
      'Name one such as utf-8, windows-1250, windows-1251, windows-1252, macintosh, shift_jis, gbk or euc-kr.',
    );
  }
}

/** Converts to UTF-8. A broken character becomes a byte that is not UTF-8, so that its line fails. */
export async function* toUtf8(source: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<Buffer> {
  const decoder = new TextDecoder(encoding);
  const encode = (text: string): Buffer =>
    Buffer.from(Buffer.from(text).toString('latin1').replaceAll('\xef\xbf\xbd', '\xff'), 'latin1');
  for await (const piece of source)
    yield encode(encoding === 'windows-1252' ? fromWindows1252(piece) : decoder.decode(piece, { stream: true }));
  yield encode(decoder.decode());
}

/** Bytes 0x80 to 0x9f. `TextDecoder` of some Node.js versions reads them as Latin-1. */
const windows1252 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';

export function fromWindows1252(bytes: Buffer): string {
  return bytes.toString('latin1').replace(/[\x80-\x9f]/g, (byte) => windows1252[byte.charCodeAt(0) - 0x80]!);
}

/** What other encodings look like when they are read as Windows-1252. */
const misreadings = [
  // Unassigned bytes, and damaged UTF-8.
  /[\x80-\x9f]|Ã[\xa0-\xbf]|â€/,
  // Cyrillic, Greek, Hebrew, Arabic and East Asian text.
  /[^\0-\x7f\xa0…–—•·]{5}|[À-ÖØ-öø-ÿ]{4}|(?<![\p{L}\d])[À-ÖØ-öø-ÿ]{3}(?!\p{L})|ƒ\S|[‚ˆ‰‡][^\0-\x7f]/u,
  // Letters of Central Europe that become signs. Units such as m³ and ordinals such as nº are Western.
  /\p{L}[¡£¥¯¹¼¾¿]|[¥¯³¹¼¾£]\p{Ll}{2}|(?<!(?<!\p{L})[cdkm]?m)(?<=\p{L})³|(?<!\d\.?)[ºª]\p{Ll}{2}|(?<![\dnN.])º\p{Ll}/u,
  // Letters in places where no Western language has them: Czech ě and ů, Polish ś, ź and ń, Romanian ă.
  /[ìù]\p{Ll}|œ(?![uidnst])|\p{Ll}[ŸŒ]|ñ(?![aeiouáéíóú])|ã(?![oeis])\p{Ll}/u,
];

/** The letters beyond ASCII of French, German and Dutch, Spanish, Portuguese, Italian and Catalan, and the Nordic languages. */
const alphabets = [
  'àâæçéèêëîïôœùûüÿ',
  'äöüßéèëï',
  'áéíñóúüªº',
  'áàâãçéêíóôõúüªº',
  'àçèéìíïòóùúü',
  'æøåéóòô',
  'åäöéõüšž',
  'áæðéíóöúýþø',
];

/** A guess: a short text in another Latin encoding can pass. */
export function looksWestern(text: string): boolean {
  if (misreadings.some((pattern) => pattern.test(text))) return false;
  // Turkish ı, ş and ğ become Icelandic letters, but without the accents that Icelandic has everywhere.
  if (/ý.*[ýþð]|[þð].*ý|\p{Ll}þ/u.test(text.slice(0, 1_000)) && !/[áæéíóú]/i.test(text)) return false;
  return (text.toLowerCase().match(/\p{L}+/gu) ?? []).every((word) => {
    const letters = [...word.replace(/[a-zµ]/g, '')];
    return alphabets.some((alphabet) => letters.every((letter) => alphabet.includes(letter)));
  });
}
