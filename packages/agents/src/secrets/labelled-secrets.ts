/** Credentials that need not look random, because their place gives them away: `DB_PASSWORD=…`, "the password is …", `user:…@host`. */
import { looksRandom } from './randomness.js';
import { matchesOf, type Secret } from './secret.js';

const passwordName =
  /pass(?:word|wd|phrase|wort)|(?<=[_.-])(?<!(?:proxy|cgi|wsgi|grpc|render|first|second|single|multi|one|two|low|high)[_-])(?:pass|pwd)|(?<![a-z])pw/;

const assigned = /(?:\\?["']|\*\*)?[ \t]{0,8}(?<sign>:=|=>|=(?!=)|:(?!:))(?:\*\*)?[ \t]{0,8}/;
const told = /(?: (?:for|of|to|on)(?: [^\s,;]{1,40}){1,4}?)?(?: (?<verb>is|was|ist|lautet)(?: now| still)?:?|:) /;
const adjacent = /(?: to)? /;

/** In quotes, or up to the next space or separator, without the punctuation of the sentence. */
const value =
  /(?<quote>\\?["'`]|\*\*)?(?<value>(?<=["'`])[^\n"'`\\]{1,512}(?=\k<quote>)|[^\s"'`,;=*\\](?:(?!&\w{1,30}=|\)\])[^\s"'`,;\\]){0,511}(?<![.:)\]}?*]))/;

const labelled = (link: RegExp) => new RegExp(`(?:${passwordName.source})${link.source}${value.source}`, 'dgi');

/** As in "use … as the API key" and "… is the admin password". The name ends its phrase, unlike in "the password policy". */
const nameAfter =
  / (?:as|is) (?:the|my|our|your|an?) (?:[\w-]{1,20} ){0,2}(?:pass(?:word|phrase)|secret(?: key)?|(?:api|access|auth|bearer|license|private|signing|encryption)[ _-]?(?:key|token))(?![\w'’-]| (?!(?:for|of|to|on|in|and|when|now)\b)\w)/i;
const namedAfter = new RegExp(/(?<![^\s"'`(])(?<value>[^\s"'`(]{12,200})["'`]?/.source + nameAfter.source, 'dgi');

/** An element of XML that is named so, such as `<db.password>`. */
const elementName = `(?:${passwordName.source}|(?<=[</:])(?:pass|pwd))`;
const content = /\s{0,40}(?:<!\[CDATA\[)?(?<value>[^\s<>][^\n<>]{2,199}?)(?:\]\]>)?\s{0,40}<\//.source;
const element = new RegExp(`${elementName}(?: [^<>]{1,300})?>${content}[\\w:.-]{0,40}${elementName}>`, 'dgi');
/** As in `<property name="password" value="…"/>`, or with the value as its content. */
const namingAttribute = `\\b(?:name|key)=["'][\\w:.-]{0,40}(?:${passwordName.source})["']`;
const property = new RegExp(`${namingAttribute}(?:\\s{1,40}value=["']|>)(?<value>[^\\s"'<>]{4,200})["'<]`, 'dgi');

type Test = (value: string, match: RegExpExecArray) => boolean;

/** A `cue` is a part of the pattern that every match has, and is quicker to search for. Labels may share one. */
export type Label = readonly [kind: string, pattern: RegExp, isSecret: Test, cue?: RegExp];

export const placesOfNames: readonly Label[] = [
  ['password', /:\/\/[^\s:/@]{0,100}:(?<value>[^\s/]{1,200})@(?=[\w[])/dg, (text) => !isPlaceholder(text)],
  ['password', /\w:(?<value>[^\s:]{1,200})@(?:tcp|unix)\(/dg, (text) => !isPlaceholder(text)],
  ['token', /:\/\/(?<value>[\w-]{16,200})@(?=\w)/dg, looksRandom],
  [
    'token',
    /\b(?:[Bb]earer|Authorization: (?:Basic|[Tt]oken)) (?<value>[\w.~+/=-]{12,})/dg,
    (text) => /\d|=$|(?:[a-z][A-Z].*?){4}/.test(text),
  ],
  ['token', /[?&]appid=(?<value>\w{16,200})/dgi, looksRandom],
  // Whoever has a signed address may use it.
  ['token', /[?&;](?:[a-z]{1,8}-){0,2}sig(?:nature)?=(?<value>[\w%+/=~-]{16,2000})/dgi, looksRandom],
  ['token', namedAfter, looksRandom, nameAfter],
  ['password', element, (text) => looksChosen(text) || !(isPlaceholder(text) || /\s|passwor[dt]/i.test(text))],
  ['password', property, looksChosen],
  ['password', labelled(assigned), isAssignedPassword],
  ['password', labelled(told), isToldPassword],
  ['password', labelled(adjacent), (text) => looksChosen(text) && /\d/.test(text) && !dateOrVersion.test(text)],
];

/** A variable, a template, a path, an address, a call, a link, a rule of validation, or what has been masked. */
export const isReference =
  /^(?:\$[A-Z_{(]|\$[a-z_]+$|[<[{(%]|~?\.{0,2}\/[\w.-]+\/|\w+:\/\/|--)|^[A-Z]+(?:_[A-Z0-9]+)+$|^\$?[\w.]+(?:\(|\[|<|::|->|\]\()|^(?:required\||m(?:in|ax):\d)|^[A-Za-z_]\w*(?:\??\.[A-Za-z_]+)+!?$|\.\.\.|…|\*{3}|x{4}|your|example|placeholder|redacted|changeme/;

/** What follows the word "password" in sentences and in code, without being one. */
const commonWord =
  /^(?:(?:my|the|new|old|db|user)?[_-]?(?:pass(?:word)?|secret|token)|pwd?|str(?:ing)?|text|plaintext|bool(?:ean)?|true|false|null|nil|none|empty|blank|wrong|right|(?:in)?(?:correct|valid|secure)|weak|strong|short|long|set|unset|sent|kept|known|unknown|hidden|shown|fine|okay|good|gone|lost|same|different|here|there|below|above|safe|public|private|random|stale|present|absent|default|unique|temporary|necessary|enough|what|this|that|test|1password|bitwarden|keepass(?:xc)?|lastpass|sha-?\d+|base64|argon2\w*|pbkdf2|bcrypt|utf-?8|base64-\w+ed|postgres)$/i;

const wordEnding = /^[a-z]+(?:ed|ing|ly|able|ible|less|ive|ory|al)$/i;
/** What German says about a password. Nouns have a capital, so `Honig` and `Gewitter` are not among these. */
const germanWord =
  /^(?:(?:\d+-)?[a-zäöüß]{2,}(?:ig|lich|bar|los|iert)|(?:un|ab|an|auf|aus|ein|vor|fest|zurück)?ge[a-zäöüß]{2,}(?:t|en)|(?:un)?(?:ver|be|ent|er|über|hinter)[a-zäöüß]{3,}(?:t|en)|(?:un|in)?(?:korrekt|sicher|gleich|klar)|falsch|identisch|leer|kurz|lang|schwach|stark|schlecht|einfach|komplex|aktiv|aktuell|optional|temporär|anders|dasselbe|weg|hier|dort|oben|unten|Pflicht(?:feld)?)!?$/;
const standIn =
  /^(?:redacted|masked|omitted|removed|(?:url)?encoded|encrypted|generated|required|optional|credential|(?:some|any)thing)$/i;
const dateOrVersion = /^v?\d+([.-])\d+\1\d+$/;
const joinedWords = /^(?:[A-Z][a-z]+){2,}$/;

/** In "the column for the password is …", the subject is the column. */
const otherSubject =
  /\b(?:column|field|label|name|type|length|size|format|selector|variable|policy|rule|problem) (?:for|of|with) (?:(?:the|an?|each) )?$/i;

export const isWord = (text: string): boolean => commonWord.test(text) || wordEnding.test(text);

/** Where only a password can stand, the ending of a word says nothing. */
export const isPlaceholder = (text: string): boolean => commonWord.test(text) || standIn.test(text);

export function labelledSecrets(text: string, labels: readonly Label[]): Secret[] {
  const cues = new Map<RegExp, boolean>();
  return labels.flatMap(([kind, pattern, isSecret, cue]) => {
    if (cue !== undefined && !cues.getOrInsertComputed(cue, () => cue.test(text))) return [];
    return matchesOf(text, kind, pattern, (found, match) => !isReference.test(found) && isSecret(found, match));
  });
}

/** A digit or a sign among letters, or digits alone: no word of a sentence. */
export function looksChosen(text: string): boolean {
  return /^\S{6,}$/.test(text) && /\d|[!@#$%^&*+]./.test(text) && !isWord(text) && !/^\d+-[a-z]+$/.test(text);
}

/** After an option and a space, a sentence may go on: "sshpass -p followed by …". */
export function isPasswordArgument(text: string, { 0: matched }: RegExpExecArray): boolean {
  const isMarked = /\S$/.test(matched.slice(0, -text.length));
  return isMarked || joinedWords.test(text) ? !isPlaceholder(text) : !isWord(text);
}

const textBefore = ({ input, index }: RegExpExecArray): string => input.slice(Math.max(0, index - 80), index);

/** As in `connect(password=db_pw)`, where a literal would have quotes. */
function isVariableInCall(match: RegExpExecArray): boolean {
  return /^\w+=[a-z]+(?:_[a-z]+)+$/.test(match[0]) && /\w\((?:[^()\n]*, ?)?\w*$/.test(textBefore(match));
}

/** As in "Das Passwort ist abgelaufen". After "lautet" or an equals sign, and in quotes, any word is the password. */
function isGermanProse(text: string, { 0: matched, groups = {} }: RegExpExecArray): boolean {
  const isSaid = groups['verb']?.toLowerCase() === 'ist' || /^passwort\b\W*: /i.test(matched);
  return isSaid && groups['quote'] === undefined && germanWord.test(text);
}

function isAssignedPassword(text: string, match: RegExpExecArray): boolean {
  if (isVariableInCall(match) || isAboutOther(text, match) || isGermanProse(text, match)) return false;
  if (looksChosen(text)) return true;
  const isProse = joinedWords.test(text) ? isPlaceholder(text) : isWord(text);
  if (text.length < 4 || isProse || /^\s|password/i.test(text)) return false;
  if (match.groups?.['quote'] !== undefined) return true;
  // With spaces around the sign it is code, and a bare word is a variable.
  return match.groups?.['sign'] === ':' ? endsClause(match) && /^[a-z-]+$/.test(text) : !/\s/.test(match[0]);
}

export const isAboutOther = (text: string, match: RegExpExecArray): boolean =>
  !/\d/.test(text) && otherSubject.test(textBefore(match));

function isToldPassword(text: string, match: RegExpExecArray): boolean {
  if (isAboutOther(text, match) || isGermanProse(text, match)) return false;
  if (looksChosen(text)) return true;
  if (text.length < 5 || isWord(text) || match.groups?.['verb'] === undefined) return false;
  return match.groups['quote'] !== undefined || (endsClause(match) && !/^[a-z]+-[a-z]+$/.test(text));
}

function endsClause({ input, index, 0: matched }: RegExpExecArray): boolean {
  return /^(?:[.,;]?[ \t]*(?:\r?\n|$)|[.,;] )/.test(input.slice(index + matched.length, index + matched.length + 8));
}
