/** Credentials that their shape gives away. */
import { rules } from '@secretlint/secretlint-rule-preset-recommend';
import { matchesOf, type Secret } from './secret.js';

/**
 * `gcp` reads files, and `filter-comments` would let a text switch the search off. The others report a whole address or a
 * wrong range, and `labelledSecrets` finds just the password.
 */
const unusedRules = new Set(['gcp', 'filter-comments', 'aws', 'basicauth', 'database-connection-string', 'privatekey']);

/** What secretlint lacks, or knows only in its exact length. */
const shapes: readonly (readonly [kind: string, pattern: RegExp])[] = [
  // Also one that was cut short, or whose line breaks are escaped.
  [
    'private key',
    /-----BEGIN [A-Z ]{0,20}PRIVATE KEY(?: BLOCK)?-----(?:\s|\\[rn]|(?:Proc-Type|DEK-Info|Version|Comment): [^\r\n\\]{1,80}(?=[\r\n\\])){0,200}[A-Za-z0-9+/=]{16,200}(?:(?:\s|\\[rn]){0,40}[A-Za-z0-9+/=]{16})*[A-Za-z0-9+/=]*(?:(?:[\sA-Za-z0-9+/=]|\\[rn]){0,200}-----END [A-Z ]{0,40}-----)?/dg,
  ],
  // The end of one, in a text that was split.
  ['private key', /^(?:[A-Za-z0-9+/=]{1,76}\r?\n){1,60}-----END [A-Z ]{0,20}PRIVATE KEY-----/dgm],
  ['aws key', /\b(?:AKIA|ASIA)(?![A-Z0-9]{9}EXAMPLE)[A-Z0-9]{16}\b/dg],
  ['api key', /(?<![\w-])(?:sk|xai|pplx|tskey)-(?=[\w-]{0,60}[A-Za-z0-9]{16})(?=[\w-]{0,200}[A-Z0-9])[\w-]{20,}/dg],
  ['engram key', /\bengram_[a-z2-9]{8}_[A-Za-z0-9]{49}/dg],
  ['stripe key', /\b(?:[sr]k_(?:live|test)|whsec)_[A-Za-z0-9]{16,}/dg],
  ['google key', /(?<![\w-])(?:AIza[\w-]{35}|GOCSPX-[\w-]{20,}|ya29\.[\w-]{30,})/dg],
  ['json web token', /(?<![\w-])eyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]{16,}/dg],
  ['webhook', /discord(?:app)?\.com\/api\/webhooks\/\d+\/(?<value>[\w-]{30,})/dg],
  [
    'token',
    /(?<![\w-])(?:gh[pousr]_|github_pat_|hf_|hv[sb]\.|dop_v1_|sbp_|sb_secret_|sntry[su]_|pypi-AgE|ATATT3|AGE-SECRET-KEY-1|\d{8,10}:AA)(?=[\w-]{0,80}[A-Z0-9])[\w=-]{30,}/dg,
  ],
];

export function knownTokens(text: string): Secret[] {
  return [...reportsOfSecretlint(text), ...shapes.flatMap(([kind, pattern]) => matchesOf(text, kind, pattern))].filter(
    ({ start, end }) => !/x{12}|X{12}/.test(text.slice(start, end)),
  );
}

let reports: Secret[] = [];

/** The rules run without `@secretlint/core`, which is asynchronous, and whose profiler keeps a record of every call for ever. */
const scanners = rules.flatMap((rule) => {
  const name = rule.meta.id.replace('@secretlint/secretlint-rule-', '');
  if (unusedRules.has(name)) return [];
  const context = {
    createTranslator: () => () => undefined,
    report: ({ range: [start, end] }: { range: [number, number] }) =>
      reports.push({ kind: `${name} token`, start, end }),
  };
  return rule.create(context as never, {}).file ?? [];
});

function reportsOfSecretlint(content: string): Secret[] {
  reports = [];
  for (const scan of scanners) void scan({ content, filePath: 'text' } as never);
  return reports;
}
