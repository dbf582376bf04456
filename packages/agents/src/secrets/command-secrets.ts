/** Passwords whose place in a command, a statement or a call gives them away: an option, a position, or the input of a pipe. */
import { isPasswordArgument, isPlaceholder, looksChosen, type Label } from './labelled-secrets.js';

/** A word of the shell. In quotes it may have spaces. */
const argument =
  /(?<quote>["'])?(?<value>(?<=["'])[^\n"']{3,200}(?=\k<quote>)|(?<!["'])[^\s"'`|;<>-][^\s"'`|;<>]{2,199})/.source;
/** Further words of the same command. */
const others = /(?: [^\n|;]{0,200}?)?/.source;
const options = /(?: -[\w-]{1,20}){0,6}/.source;
const word = /[^\s|;-][^\s|;]{0,100}/.source;

/** The programs, and what stands before the password. The same letter is a port or a path for other programs. */
const passwordOptions: readonly (readonly [programs: string, option: string])[] = [
  ['(?:mysql|mariadb)[\\w-]{0,8}|7za?|(?:un)?rar', '-p'],
  ['sshpass', '-p ?'],
  [
    '(?:docker|podman|buildah|skopeo|registry|oras|az|oc|cf) login|cqlsh|mongo(?:sh|dump|restore|import|export)?',
    '-p ',
  ],
  ['sqlcmd|bcp|isql|ipmitool|mosquitto_[ps]ub|(?:un)?zip', '-P '],
  ['(?:redis|valkey)-cli', '-a '],
  ['ldap(?:search|add|modify|delete|whoami|passwd)', '-w '],
  ['openssl', '(?:-k |-pass(?:in|out|word)? pass:)'],
  ['curl|https?|xh', '(?:-[uUa]|--(?:proxy-)?user|--auth)[ =]?["\']?[^\\s:]{1,100}:(?!//)'],
  ['keytool|jarsigner', '-[a-z]{0,4}(?:key|store)pass '],
  ['snmp(?:bulk)?(?:walk|get|set)', '-c '],
  ['lftp', '-u [^\\s,]{1,100},'],
  ['smbclient|rpcclient', '-U ?["\']?[^\\s%]{1,100}%'],
];

/** What stands before a password that has no option. */
const positions = [
  `htpasswd${options} -[a-zA-Z]{0,4}b[a-zA-Z]{0,4}${options}(?: ${word}){1,2}`,
  `mosquitto_passwd${options} -b${options} ${word} ${word}`,
  `(?:rabbitmqctl (?:add_user|change_password)|wpa_passphrase|net user) (?:"[^"\\n]{1,100}"|${word})`,
  `sudo${options} -S${others} <<<`,
  'ConvertTo-SecureString(?: -String)?',
];

const readsPassword = `(?:sudo${options} -[a-z]{0,2}S|[^\\n|]{0,200}?(?:--password-stdin|passwd --stdin|--passphrase-fd)|kinit)\\b`;
const printed = '\\b(?:echo|printf)(?: -[ne]| ["\']%s(?:\\\\n)?["\'])? ';

const isGiven = (text: string): boolean => !isPlaceholder(text);
/** Without quotes, the words may be those of a sentence about the command. */
const isMarked = (text: string, { groups }: RegExpExecArray): boolean =>
  groups?.['quote'] === undefined ? looksChosen(text) : isGiven(text);

const place = (source: string, isSecret: Label[2], flags = ''): Label => [
  'password',
  new RegExp(source, `dg${flags}`),
  isSecret,
];

const anyProgram = new RegExp(`\\b(?:${passwordOptions.map(([programs]) => programs).join('|')}) `);

export const placesInCommands: readonly Label[] = [
  ...passwordOptions.map(
    ([programs, option]): Label => [
      'password',
      new RegExp(`\\b(?:${programs})${others} ${option}${argument}`, 'dg'),
      isPasswordArgument,
      anyProgram,
    ],
  ),
  place(`\\b(?:${positions.join('|')}) ${argument}`, isMarked),
  place(`${printed}${argument}["']? ?\\| ?${readsPassword}`, isGiven),
  place(`${printed}["']?[\\w.-]{1,40}:${argument}["']? ?\\| ?(?:sudo )?chpasswd`, isGiven),
  place(`\\b(?:sqlplus|expdp|impdp)${options} \\w{1,40}/(?<value>[^\\s@"']{3,200})`, isGiven),
  place(`(?<![\\w-])--(?:[a-z]{1,12}-)?pass(?:word|phrase)? ${argument}`, isMarked),
  place(`\\b(?:identified (?:with \\w{1,40} )?by|(?:with|encrypted|login) password) (?=["'])${argument}`, isGiven, 'i'),
  // A user and a password, as in `auth=("ada", "…")`.
  place(`(?:auth|log_?in|credentials?)(?: ?= ?)?\\((["'])[^\\s"']{1,100}\\1, ?(?=["'])${argument}`, looksChosen, 'i'),
];
