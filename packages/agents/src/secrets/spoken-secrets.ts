/** Credentials as people pass them on in a chat: a user with a password, a phrase of several words, or a code of digits. */
import { isAboutOther, isWord, looksChosen, type Label } from './labelled-secrets.js';

/** From a name to its value, as in "PIN for the side door is now …". */
const link =
  /(?: (?:for|of|to|on|at)(?: [^\s,;:]{1,40}){1,4}?)?(?:(?: is| was| are| will be|'s)(?: now| still)?:? |["'*]{0,2} ?[:=]\*{0,2} ?)["'`]?/
    .source;
/** Up to the next space, without the punctuation of the sentence. */
const typed = /(?<value>[^\s"'`,;/][^\s"'`,;/]{4,99}(?<![.:)?*]))(?![^\s"'`,;.:)?*])/.source;

const loginWord =
  /cred(?:ential)?s|log(?:ged|ging)?[ -]?(?:in|on)(?:to)?|sign(?:ed|ing)?[ -]?in(?:to)?|(?:basic )?auth|account|user(?:name)? ?(?:[/:&]|and) ?pass(?:word)?/
    .source;
/** Such as `ada:…` or `ada / …`. Only what is said to be the login may be "ada and …". */
const user = /["'`]?(?!(?:error|code|status|reason):)[\w.@+\\-]{2,60}["'`]?/.source;
const pair = `(?:(?: as| with| using| is| are|:) ${user}(?::| / |/)|(?<=login|creds|credentials)(?: is| are|:) ${user} and )`;
const login = new RegExp(`\\b(?:${loginWord})(?: [^\\s,;]{1,40}){0,5}?${pair}["'\`]?${typed}`, 'dgi');

/** These names have other meanings too, or are tied loosely to their value. So the value has to look like a password. */
const looseName =
  /(?<![\w-])(?:pass(?:code|wor[dt])?|pwd?|secret|psk|(?:wi-?fi|wlan|wpa2?|network) key|kennwort|wachtwoord|contraseña|senha|mot de passe|hasło|lösenord|пароль)|密码|密碼|パスワード|비밀번호/
    .source;
const looseLink =
  /(?: [^\s,;:]{1,20}){0,3}? (?:es|est|ist|lautet|é|är) | [-–—] |[,.;] it(?: is|'s)(?: now)? |[是：は는] ?/.source;
const looselyNamed = new RegExp(
  `(?:${looseName})(?:${link}|${looseLink})(?<value>(?![*$])[!#-&(-+.0-:<-_a-~-]{6,100}(?<![.:)?*]))`,
  'dgi',
);

const phraseName = /pass ?phrase|password|mnemonic|(?:seed|recovery|backup) (?:phrase|words)/.source;
const phrase = new RegExp(
  `(?:${phraseName})(?:${link}|(?<=\\b(?:use|with|enter|type) (?:the )?pass ?phrase) )(?<value>[a-z]{2,20}(?: [a-z]{2,20}){2,23}?)(?=["'\`.,;!)]|[ \\t]{0,8}(?:\\r?\\n|$)| (?:and|but|so|if|for|to|[-–—]) )`,
  'dgi',
);
/** A sentence of three words or more hardly does without one of these, and the lists that phrases are drawn from have few. */
const grammarWord =
  /^(?:the|an?|this|that|these|those|it|its|my|our|your|his|her|their|we|you|they|no|not|never|always|only|also|just|too|very|so|now|still|then|and|or|but|if|when|unless|as|at|by|for|from|in|into|of|off|on|out|to|up|with|without|via|per|than|over|under|between|after|before|using|every|is|are|was|be|been|has|have|must|can|will|should|may|any|all|some|one|more|most|case|long|enough|characters?|words?|something)$/i;

const codeName =
  /\bpin(?: number)?|_pin|passcode|\b(?:puk|cvv|cvc|otp)|\b(?:unlock|security|verification|recovery|backup|2fa|mfa) codes?/
    .source;
const code = new RegExp(
  `(?:${codeName})(?:${link}| (?:to )?)(?<value>\\d{3,12}(?:[ -]\\d{2,6}){0,7})(?![\\w-]|[.,]\\d)`,
  'dgi',
);

const fileOrHost = /\.[a-z]{2,}|^password@/;
const versionOrQuantity = /^v?[\d.]+(?:-\w+)?$|\d\.\d$|^\d+[a-z]{1,3}$/;
const nameInCode = /[(<[]|^[a-z\d]+(?:[_-][a-z\d]+)+$|^[a-z]+\d$|\dArray$/;

/** Letters with a digit or a sign, in no shape that means something else. */
export function looksLikePassword(text: string): boolean {
  const isOther = [fileOrHost, versionOrQuantity, nameInCode].some((shape) => shape.test(text));
  return looksChosen(text) && /[a-z]/i.test(text) && !isOther;
}

function isPhrase(text: string, { 0: matched }: RegExpExecArray): boolean {
  const words = text.split(' ');
  // That many words without a comma are a wallet's.
  if (words.length >= 12) return words.filter((word) => grammarWord.test(word)).length <= words.length / 6;
  if (/^mnemonic/i.test(matched)) return false;
  // Much is said about passwords in three words.
  if (words.length === 3 && (/^password/i.test(matched) || isWord(words[0]!))) return false;
  const isSentence = /^\w{3,}(?:ed|ly) /.test(text) || /^[A-Z][a-z]* [a-z]/.test(text);
  return !isSentence && !words.some((word) => grammarWord.test(word));
}

/** A chip has pins too, and "pin" is a verb. */
function isCode(text: string, { 0: matched }: RegExpExecArray): boolean {
  const name = matched.slice(0, -text.length);
  if (/^[Pp]in (?:to )?$| codes? $/.test(name)) return false;
  return (text.length > 3 || /^cv/i.test(name)) && !/^\d{4}-\d\d-\d\d$/.test(text);
}

export const placesInSentences: readonly Label[] = [
  ['password', login, looksLikePassword],
  ['password', looselyNamed, (text, match) => looksLikePassword(text) && !isAboutOther(text, match)],
  ['passphrase', phrase, isPhrase],
  ['code', code, isCode],
];
