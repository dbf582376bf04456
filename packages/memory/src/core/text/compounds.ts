/** Takes a word as it is written. `parts` is as for `VisitWord`. */
export type TakeWord = (written: string, parts?: number) => void;

/** The characters that join words into a path, an address or a qualified name. */
export const connectors = './\\:@';

/** Not the dots of a version, which belongs to the name before it. */
const connector = /[/\\:@]|(?<!\d)\.|\.(?!\d)/;
const separators = /[_-]+/;
/** Where a capital begins a part of an identifier: aB and ABcd. Not in "URLs" or "IPv6". */
const caseChange = /(?<=\p{Ll})(?=\p{Lu})|(?<=\p{Lu})(?=\p{Lu}\p{Ll}{2})/u;
/** Has no connector, separator or change of case, like most hashes, ids and quantities. */
const onePart = /^(?:[A-Z]?[a-z\d]+|[A-Z\d]+)$/;
const digitsOrOthers = /\d+(?:\.\d+)*|\D+/g;
const anyDigit = /\d/;
const signs = /(?:\+\+|#)$/;
/** A part that changes between letters and digits more often is a hash or an id, and its pieces mean nothing. */
const runsMax = 4;
/** Three numbers among letters: base 64 or a key, whose capitals mean nothing either. */
const isEncoded = /^\D*\d+[^\d.]+\d+[^\d.]+\d/;

/**
 * Splits an identifier, version, path or address:
 *
 *   refreshAccessToken   refresh, Access, Token; extra: refreshAccessToken, like refresh_access_token
 *   auth/token.ts        auth, token, ts; extras: authtoken, tokents
 *   v18.17.1             v, 18, 17, 18.17.1; extras: 18.17, v18.17.1
 *   C++                  C++
 */
export function splitCompound(compound: string, take: TakeWord): void {
  if (onePart.test(compound)) return void takeName([compound], take);
  let before = { whole: '', parts: 0 };
  for (const written of compound.split(connector)) {
    const name = takeName(partsOf(written), take);
    if (before.parts > 0 && name.parts > 0) take(joined(before.whole, name.whole), before.parts + name.parts);
    before = name;
  }
}

function partsOf(name: string): string[] {
  if (onePart.test(name)) return [name];
  const parts: string[] = [];
  for (const each of name.split(separators)) {
    if (onePart.test(each) || isEncoded.test(each)) parts.push(each);
    else parts.push(...each.split(caseChange));
  }
  return parts;
}

/** Returns the name without its separators, and the number of its words. */
function takeName(name: readonly string[], take: TakeWord): { whole: string; parts: number } {
  let whole = '';
  let pieces = 0;
  let parts = 0;
  for (const part of name) {
    if (part === '') continue;
    whole = joined(whole, part);
    for (const piece of anyDigit.test(part) && !signs.test(part) ? piecesOf(part) : [part]) {
      parts += splitVersion(piece, take);
      pieces++;
    }
  }
  if (pieces > 1) take(whole, parts);
  return { whole, parts };
}

/** Separates numbers from words: "sha256", "500ms", "TS2345". Short names stay whole: "S3", "EC2", "k8s". */
function piecesOf(part: string): string[] {
  const runs = part.match(digitsOrOthers)!;
  if (runs.length > runsMax && !part.includes('.')) return [part];
  const pieces = [runs[0]!];
  for (let at = 1; at < runs.length; at++) {
    const before = runs[at - 1]!;
    const run = runs[at]!;
    const isApart = isDigitAt(run, 0)
      ? before.length > 2 || run.length > 2 || before.toLowerCase() === 'v'
      : !run.startsWith("'") && (before.length > 2 || run.length > 1);
    if (isApart) pieces.push(run);
    else pieces[pieces.length - 1] += run;
  }
  return pieces;
}

/** A version is found by its beginning, so 10.0.1.2 shares less with 10.0.2.1 than with itself. Returns the number of words. */
function splitVersion(version: string, take: TakeWord): number {
  if (!version.includes('.')) {
    take(version);
    return 1;
  }
  const [first = '', ...others] = version.split('.');
  take(first);
  let beginning = first;
  let words = 1;
  for (const [at, number] of others.entries()) {
    const isLast = at === others.length - 1;
    if (number.length > 1) take(number);
    // The whole is no extra: a match without it is another version.
    take((beginning += `.${number}`), isLast ? undefined : 0);
    words += Number(number.length > 1) + Number(isLast);
  }
  return words;
}

/** Numbers stay apart: 1-2 is not 12. */
function joined(before: string, after: string): string {
  if (before === '') return after;
  return isDigitAt(after, 0) && isDigitAt(before, before.length - 1) ? `${before}.${after}` : before + after;
}

function isDigitAt(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 48 && code <= 57;
}
