/** Accents, keycaps, the selectors between the black and the coloured form of a symbol, and the soft hyphen. */
const accents = /[\u00ad\u0300-\u036f\u20d0-\u20ff\ufe0e\ufe0f]/g;
/**
 * What writers usually leave out: the vowel points and abbreviation marks of Hebrew, the vowel marks, hamza and
 * tatweel of Arabic, and the nukta of Devanagari.
 */
const optionalMarks =
  /[\u0591-\u05bd\u05bf\u05c1\u05c2\u05c4\u05c5\u05c7\u05f3\u05f4\u0610-\u061a\u064b-\u065f\u0670\u06d6-\u06dc\u093c]|\u0640/g;
/** Typed for the abbreviation mark. */
const hebrewQuote = /(?<=[\u05d0-\u05ea])"(?=[\u05d0-\u05ea])/g;
/** Devanagari writes a nasal before a consonant as half a letter or as a dot. */
const nasal = /[\u0919\u091e\u0923\u0928\u092e]\u094d(?=[\u0915-\u0927\u092a-\u092d])|\u0901/g;
/**
 * More marks on one letter than any language uses. Normalisation takes time quadratic in the number of marks, so they
 * are cut to thirty, as in the stream-safe text format (UAX #15).
 */
const tooManyMarks = /(\p{M}{30})\p{M}+/gu;

/** The zero of the Arabic, Persian, Devanagari, Bengali and Thai digits. */
const zeros = [0x660, 0x6f0, 0x966, 0x9e6, 0xe50];

/** Characters that Unicode does not decompose, with the spelling that they share with their variants. */
const plainLetters: ReadonlyMap<string, string> = new Map([
  // As on a keyboard that lacks them; ß as in full case folding.
  ...pairs('ß ss, ẞ SS, æ ae, Æ Ae, œ oe, Œ Oe, ø o, Ø O, ł l, Ł L, đ d, Đ D, ð d, Ð D, þ th, Þ Th, ı i'),
  // Alef wasla, teh marbuta, alef maksura, and the Persian yeh and kaf.
  ...pairs('\u0671 \u0627, \u0629 \u0647, \u0649 \u064a, \u06cc \u064a, \u06a9 \u0643'),
  // The final forms of Hebrew letters, which change when an ending is added.
  ...pairs('\u05da \u05db, \u05dd \u05de, \u05df \u05e0, \u05e3 \u05e4, \u05e5 \u05e6'),
  // Apostrophes and hyphens.
  ...pairs("\u2019 ', \u02bc ', \u2010 -"),
  ...zeros.flatMap((zero) =>
    Array.from({ length: 10 }, (_, digit): [string, string] => [String.fromCharCode(zero + digit), `${digit}`]),
  ),
]);
const specialLetters = new RegExp(`[${[...plainLetters.keys()].join('')}]`, 'g');

function pairs(list: string): [string, string][] {
  return list.split(', ').map((pair) => pair.split(' ') as [string, string]);
}

/** The text with one spelling for all variants of a letter. Capitals stay, because they divide identifiers. */
export function folded(text: string): string {
  return text
    .replace(accents, '')
    .replace(tooManyMarks, '$1')
    .normalize('NFKD')
    .replace(accents, '')
    .replace(optionalMarks, '')
    .replace(hebrewQuote, '')
    .replace(nasal, '\u0902')
    .normalize('NFC')
    .replace(specialLetters, (letter) => plainLetters.get(letter)!);
}
