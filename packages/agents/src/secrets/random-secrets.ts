/** A random value soon after a word such as "key" or "password", whatever signs stand between them. */
import { isHexadecimal, looksRandom } from './randomness.js';
import type { Secret } from './secret.js';

const tellingWord =
  /(?:require|store|key|db)pass(?![a-z])|masterauth|(?:bind|root)pw|secret|token|key|pass(?:word|wd|phrase|wort|code)?|pwd?|salt|pepper|cred(?:ential)?|auth(?:orization)?|bearer|cookie|sig|hmac|psk|identified by|kennwort|schlüssel|contraseña|clave|senha|mot de passe|пароль|ключ|токен|密码|密碼|密钥|令牌|パスワード|비밀번호/gi;

/** The other telling words have harmless meanings too: the key of a row, the token of a page. */
const credentialName =
  /(?:secret(?: key(?: base)?)?|password|(?:api|access|private|account|auth|license|master|encryption|signing|app|bearer|refresh|bot) ?(?:key|token))$/;

/** Before a telling word. */
const harmlessKind =
  /\b(?:pub|public|publishable|site|host|gpg|pgp|recv|cache|idempotency|primary|foreign|partition|sort|row|object|page|next|continuation) keys?\b|\b(?:page|next|continuation) token/;

/** After a telling word, these say that the value is something else. */
const otherThing =
  /\b(?:(?<!session |secret )ids?|[ug]uid|commit|revision|sha|md|digest|checksum|integrity|fingerprint|thumbprint|name|file|path|address|algorithm|version|ssh)\b/;

const shortcut = /^(?:Ctrl|Cmd|Alt|Shift)\+/i;

const placeholder = /\.\.\.|\*{4}|x{6}|your[_-]|example|placeholder|redacted|changeme|\$\{\w+[}:]|\{\{[ .]|:\/\//i;

/** From the end of the name to the start of its value. */
const distanceMax = 80;
const wordsBetweenMax = 6;
/** Only the start of a value is judged, so that each telling word costs a bounded time. */
const judgedCharacters = 128;

const restOfName = /(?:[\w-]|\.(?=\w)){0,48}/y;
const signs = /(?:\\[nrt]|\*\*(?![!-~]{12})|\*\*(?=[\w-]{1,128}\*\*)|<\/|[^\w!@#$%^&*+/~-]){1,80}/y;
const quoted = /(?<=(["'`]))(?:(?!\1|\\["n])[ -~]){12,128}(?=\\?\1)/y;
/** The name of another value, as in `Cookie: session=…`. */
const innerName = /[A-Za-z_.-]{1,40}(?==[^=\s]|:)/y;
const bareCharacter = /(?:(?!&[a-z_]{2,30}=)[\w!@#$%^&*()+/=~.?:|-])/.source;
const bareStart = new RegExp(`${bareCharacter}{1,${judgedCharacters}}`, 'y');
/** With the further keys of a list. */
const bareWhole = new RegExp(`(?:${bareCharacter}|,(?=[A-Za-z\\d+/]{20})){1,7000}`, 'y');

export function randomSecrets(text: string): Secret[] {
  const secrets: Secret[] = [];
  let readTo = 0;
  for (const { 0: word, index } of text.matchAll(tellingWord)) {
    if (index < readTo || !standsAlone(text, index, word)) continue;
    const rest = read(restOfName, text, index + word.length);
    const name = /[\w-]*:? ?$/.exec(text.slice(Math.max(0, index - 16), index))![0] + word;
    if (harmlessKind.test(wordsOf(name)) || otherThing.test(wordsOf(word + rest)) || looksRandom(rest)) continue;
    const secret = valueAfter(text, index + word.length + rest.length, name + rest);
    readTo = secret?.end ?? index + word.length + rest.length;
    if (secret !== undefined) secrets.push(secret);
  }
  return secrets;
}

/** As a word or a part of a name: `apiKey`, `APIKEY` and `keys`, but not `keyboard`, `bypass` or a mask. */
function standsAlone(text: string, index: number, word: string): boolean {
  const before = text.slice(Math.max(0, index - 3), index);
  const after = text.slice(index + word.length, index + word.length + 3);
  if (word > 'zz') return true;
  if (word === 'secret' && before.endsWith('[') && after.startsWith(']')) return false;
  const isCapitals = word === word.toUpperCase();
  const sameCase = isCapitals ? /[A-Z]{2}$/ : /[A-Za-z][a-z]$/;
  const endsCompounds = word.length > 4 || /^(?:key|pwd|PASS|AUTH)$|^KEY$/.test(word);
  return (
    (endsCompounds || !sameCase.test(before + word[0]!)) && (isCapitals ? /^S?(?![A-Z])/ : /^s?(?![a-z])/).test(after)
  );
}

function valueAfter(text: string, from: number, name: string): Secret | undefined {
  for (let at = from, words = 0; words <= wordsBetweenMax; words++) {
    const start = at + read(signs, text, at).length;
    if (start === at || start - from > distanceMax) return undefined;
    // In quotes, a value may begin with any sign.
    for (let inside = at + 1; inside <= start; inside++) {
      const value = read(quoted, text, inside);
      if (isOneValue(value) && isSecret(value, name, text.slice(from, inside)))
        return { kind: 'token', start: inside, end: inside + value.length };
    }
    const inner = read(innerName, text, start);
    const bare = inner !== '' && !looksRandom(inner) ? inner : trimmed(read(bareStart, text, start));
    if (isSecret(bare, name, text.slice(from, start)))
      return { kind: 'token', start, end: start + trimmed(read(bareWhole, text, start)).length };
    at = start + bare.length;
  }
  return undefined;
}

/** A sentence ends, an address or another setting begins, or the value has been masked. */
function endsSubject(between: string): boolean {
  const [first, ...later] = between.split(/\n|\\n/);
  const isOtherLine =
    later.length > 0 &&
    (/[=:].*\w/.test(first!) || !/^\W*(?:(?:value|default|type|string|sensitive|true)\W*)*$/i.test(later.join('')));
  return (
    isOtherLine || /[.?!;]\s|https?:|\]\(|\[secret\]|[=:].*\w.*[,;]/.test(between) || otherThing.test(wordsOf(between))
  );
}

/** Some generators draw spaces too. A header or a command in quotes has few other signs. */
function isOneValue(inQuotes: string): boolean {
  return !inQuotes.includes(' ') || new Set(inQuotes.match(/[!@#$%^&*+~|<>{}[\]?]/g)).size > 3;
}

function isSecret(value: string, name: string, between: string): boolean {
  if (value.length < 12 || placeholder.test(value) || shortcut.test(value) || endsSubject(between)) return false;
  const words = wordsOf(name);
  const isAssigned =
    /^(?:(?:for|of|to|on) .*)?(?:is|was|ist|lautet|to|value|default|str|string|)(?: now| still)?$/.test(
      wordsOf(between),
    );
  const isCredential = isAssigned && (credentialName.test(words) || /[A-Z]{3}[\dA-Z_]*$/.test(name));
  // Commit hashes and UUIDs are everywhere, so they need a name that leaves no doubt.
  if (/^(?:[\da-f]{12}|[\da-f]{40}|[\da-f-]{36})$/i.test(value)) return isCredential && /\d/.test(value);
  if (isHexadecimal(value)) return isAssigned || /[=:]\W*$/.test(between);
  return (
    looksRandom(value) || (isAssigned && (credentialName.test(words) || /token$/.test(words)) && looksTyped(value))
  );
}

/** A key that somebody has made up, such as `supersecret123`. */
function looksTyped(value: string): boolean {
  const isMixed = (piece: string): boolean => piece.length >= 8 && /\d[a-z]+\d|^[a-z]+\d{3,}$/i.test(piece);
  return /^[a-z\d][\w!@#$%^&*+=-]+$/i.test(value) && value.split(/[\W_]+/).some(isMixed);
}

/** Without the punctuation of the sentence. */
function trimmed(value: string): string {
  return value.replace(/(?:\*\*)?[.:)?|]{0,4}$/, '');
}

/** `x-apiKey` becomes `x api key`. */
function wordsOf(text: string): string {
  return (text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])/g) ?? []).join(' ').toLowerCase();
}

function read(sticky: RegExp, text: string, at: number): string {
  sticky.lastIndex = at;
  return sticky.exec(text)?.[0] ?? '';
}
