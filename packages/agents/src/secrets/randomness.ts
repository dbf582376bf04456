/** Tells a generated value from words, names and numbers. */

/** For each letter from a to z, those that often follow it in English words and in identifiers. */
const followers = (
  'bcdgiklmnprstuvwxy aeijlorsuy acehiklortu abdeiorsu acdefglmnpqrstvwxy aefiloru aehilnoru aeiot abcdefglmnoprstvz osw eis ' +
  'adeilostuy abeimopu acdefgikostuv abcdfgiklmnoprstuvw aehiloprstu lu acdegikmnorstuvy acehiopstuy aehioprstuy ' +
  'abceilmnprst aei aehior pt nps e'
).split(' ');

/** Three quarters of the neighbours in a random text are unusual, and about a fifth of those in an identifier. */
const unusualShareMin = 0.42;
const unusualMin = 7;

/** Hexadecimal digits have too few letters to be told by their neighbours. */
const hexadecimal = /^(?:0x)?(?=.*\d)(?=.*[a-f])(?:[\da-f]{16,}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})$/i;

/** Such as `TLS_DHE_PSK_WITH_AES_128_GCM`. */
const constantName = /^[A-Z\d]{1,9}(?:_[A-Z\d]{1,9}){2,}$/;

const isDigit = (character: string): boolean => character >= '0' && character <= '9';

export const isHexadecimal = (text: string): boolean => hexadecimal.test(text);

/** Also after a prefix, as in `live_…`. */
export function looksRandom(text: string): boolean {
  if (text.length < 12 || constantName.test(text)) return false;
  const parts = /^[\w:|-]+$/.test(text) ? text.split(/[_:|-]/).filter(({ length }) => length >= 16) : [];
  return [text, ...parts].some((part) => isHexadecimal(part) || hasUnusualNeighbours(part));
}

function hasUnusualNeighbours(text: string): boolean {
  let [pairs, unusual] = [0, 0];
  // Code is full of the other signs.
  for (const piece of text.split(/[^A-Za-z\d!@#$%^&*+~]+/))
    for (let at = 1; at < piece.length; at++) {
      pairs += 1;
      if (!isUsual(piece[at - 1]!, piece[at]!)) unusual += 1;
    }
  return unusual >= unusualMin && unusual >= unusualShareMin * pairs;
}

function isUsual(first: string, second: string): boolean {
  if (first === second || (isDigit(first) && isDigit(second))) return true;
  if (first >= 'a' && second < 'a') return false;
  return followers[first.toLowerCase().charCodeAt(0) - 97]?.includes(second.toLowerCase()) === true;
}
