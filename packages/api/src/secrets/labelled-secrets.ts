/** Credentials of any shape that the text calls so: `DB_PASSWORD=…`, `--token …`, "the password is …", `user:…@host`. */
import { matchesOf, type Secret } from './secret.js';

const passwordName = /pass(?:word|wd|phrase|wort)|(?<=[_.-])(?:pass|pwd)|(?<![a-z])pw/;
const keyName =
  /secret(?:[_ -]?key(?:_base)?)?|token|(?:api|access|private|account|auth|license|master|encryption|signing|app)[_ -]?key/;

const assigned = /(?:\\?["']|\*\*)?[ \t]{0,8}(?<sign>:=|=>|=(?!=)|:(?!:))(?:\*\*)?[ \t]{0,8}/;
const told = /(?: (?:for|of|to|on)(?: [^\s,;]{1,40}){1,4}?)?(?: (?<verb>is|was|ist|lautet)(?: now| still)?:?|:) /;
const adjacent = /(?: to)? /;

/** In quotes, or up to the next space or separator, without the punctuation of the sentence. */
const value =
  /(?<quote>\\?["'`]|\*\*)?(?<value>(?<=["'`])[^\n"'`\\]{1,512}(?=\k<quote>)|[^\s"'`,;=*\\](?:(?!&\w{1,30}=|\)\])[^\s"'`,;\\]){0,511}(?<![.:)\]}?*]))/;

const labelled = (name: RegExp, link: RegExp) =>
  new RegExp(`(?<name>${name.source})${link.source}${value.source}`, 'dgi');

type Test = (value: string, match: RegExpExecArray) => boolean;

const labels: readonly (readonly [kind: string, pattern: RegExp, isSecret: Test])[] = [
  ['password', /:\/\/[^\s:/@]{0,100}:(?<value>[^\s/]{1,200})@(?=[\w[])/dg, (text) => !isPlaceholder(text)],
  ['password', /\bcurl [^\n]{0,300}?(?:-u|--user) ?["']?[^\s:]{1,100}:(?<value>[^\s"']{1,200})/dg, isPasswordArgument],
  [
    'password',
    /\b(?:mysql\w{0,5} (?:[^\n]{0,200}? )?-p|sshpass -p ?|(?:redis-cli [^\n]{0,200}?-a|docker login [^\n]{0,200}?-p) )["']?(?<value>[^\s"']{4,200})/dg,
    isPasswordArgument,
  ],
  [
    'token',
    /\b(?:[Bb]earer|Authorization: (?:Basic|[Tt]oken)) (?<value>[\w.~+/=-]{12,})/dg,
    (text) => /\d|=$|(?:[a-z][A-Z].*?){4}/.test(text),
  ],
  ['password', labelled(passwordName, assigned), isAssignedPassword],
  ['password', labelled(passwordName, told), isToldPassword],
  ['password', labelled(passwordName, adjacent), (text) => looksChosen(text) && /\d/.test(text)],
  ...[assigned, told, adjacent].map((link) => ['token', labelled(keyName, link), isKey] as const),
];

/** A variable, a template, a path, an address, a call, or what has been masked. */
const isReference =
  /^(?:\$[A-Z_{(]|\$[a-z_]+$|[<[{(%]|~?\.{0,2}\/[\w.-]+\/|\w+:\/\/|--)|^[A-Z]+(?:_[A-Z0-9]+)+$|^[\w.]+(?:\(|\[|<)|^[A-Za-z_]\w*(?:\??\.[A-Za-z_]+)+!?$|\.\.\.|…|\*{3}|x{4}|your|example|placeholder|redacted|changeme/;

/** What follows the word "password" in sentences and in code, without being one. */
const commonWord =
  /^(?:(?:my|the|new|old|db|user)?[_-]?(?:pass(?:word)?|secret|token)|pwd?|str(?:ing)?|text|plaintext|bool(?:ean)?|true|false|null|nil|none|empty|blank|wrong|right|(?:in)?(?:correct|valid|secure)|weak|strong|short|long|set|unset|sent|kept|known|unknown|hidden|shown|fine|okay|good|gone|lost|same|different|here|there|below|above|safe|public|private|random|stale|present|absent|default|unique|temporary|necessary|enough|what|this|that|test|1password|bitwarden|keepass(?:xc)?|lastpass|sha-?\d+|base64|argon2\w*|pbkdf2|bcrypt|utf-?8)$/i;

const wordEnding = /^[a-z]+(?:ed|ing|ly|able|ible|less|ive|ory|al)$/i;
const standIn =
  /^(?:redacted|masked|omitted|removed|(?:url)?encoded|encrypted|generated|required|optional|credential|(?:some|any)thing)$/i;
const joinedWords = /^(?:[A-Z][a-z]+){2,}$/;

const isWord = (text: string): boolean => commonWord.test(text) || wordEnding.test(text);

/** Where only a password can stand, the ending of a word says nothing. */
const isPlaceholder = (text: string): boolean => commonWord.test(text) || standIn.test(text);

export function labelledSecrets(text: string): Secret[] {
  return labels.flatMap(([kind, pattern, isSecret]) =>
    matchesOf(text, kind, pattern, (found, match) => !isReference.test(found) && isSecret(found, match)),
  );
}

/** A digit or a sign among letters, or digits alone: no word of a sentence. */
function looksChosen(text: string): boolean {
  return /^\S{6,}$/.test(text) && /\d|[!@#$%^&*+]./.test(text) && !isWord(text) && !/^\d+-[a-z]+$/.test(text);
}

/** After an option and a space, a sentence may go on: "sshpass -p followed by …". */
function isPasswordArgument(text: string, { 0: matched }: RegExpExecArray): boolean {
  const isMarked = /(?: -p|["']| (?:-u|--user) ?\S+:)$/.test(matched.slice(0, -text.length));
  return isMarked || joinedWords.test(text) ? !isPlaceholder(text) : !isWord(text);
}

function isAssignedPassword(text: string, match: RegExpExecArray): boolean {
  if (looksChosen(text)) return true;
  const isProse = joinedWords.test(text) ? isPlaceholder(text) : isWord(text);
  if (text.length < 4 || isProse || /^\s|password/i.test(text)) return false;
  if (match.groups?.['quote'] !== undefined) return true;
  // With spaces around the sign it is code, and a bare word is a variable.
  return match.groups?.['sign'] === ':' ? endsClause(match) && /^[a-z-]+$/.test(text) : !/\s/.test(match[0]);
}

function isToldPassword(text: string, match: RegExpExecArray): boolean {
  if (looksChosen(text)) return true;
  if (text.length < 5 || isWord(text) || match.groups?.['verb'] === undefined) return false;
  return match.groups['quote'] !== undefined || (endsClause(match) && !/^[a-z]+-[a-z]+$/.test(text));
}

function endsClause({ input, index, 0: matched }: RegExpExecArray): boolean {
  return /^(?:[.,;]?[ \t]*(?:\r?\n|$)|[.,;] )/.test(input.slice(index + matched.length, index + matched.length + 8));
}

/** Keys are long and random. A mere "token" that is a UUID or a commit hash names something, as a token of a page or a lock does. */
function isKey(text: string, { groups, input, index }: RegExpExecArray): boolean {
  const isId = /^(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{7,12}|[0-9a-f]{40})$/i.test(text);
  const isOfLogin = /(?:api|auth|access|bearer|refresh|bot)[_ -]?$/i.test(input.slice(Math.max(0, index - 8), index));
  if (isId && /^[Tt]oken$/.test(groups?.['name'] ?? '') && !isOfLogin) return false;
  const pieces = text.split(/[^A-Za-z0-9]+/);
  const isRandom = (piece: string) =>
    /\d[A-Za-z].*\d|[A-Za-z]\d+[A-Za-z]+\d|^[A-Za-z]+\d{3,}$/.test(piece) ||
    (piece.match(/[a-z][A-Z]/g)?.length ?? 0) * 5 > piece.length;
  return /^\S{12,}$/.test(text) && pieces.some((piece) => piece.length >= 8 && isRandom(piece));
}
