import { placesInCommands } from './command-secrets.js';
import { knownTokens } from './known-tokens.js';
import { labelledSecrets, placesOfNames } from './labelled-secrets.js';
import { randomSecrets } from './random-secrets.js';
import type { Secret } from './secret.js';
import { placesInSentences } from './spoken-secrets.js';
import { tableSecrets } from './table-secrets.js';

export const secretMask = '[secret]';

export interface Masked {
  readonly text: string;
  readonly count: number;
}

/** A secret that reaches into a part of a text begins and ends within this distance. A private key is the longest. */
const marginCharacters = 8_000;
const turnCharacters = 32_000;
const labels = [...placesOfNames, ...placesInCommands, ...placesInSentences];

/**
 * The credentials in a text, in order and without overlaps. One is known by its maker's shape, or by what the text calls it.
 * Looking random is not enough, so commit hashes and UUIDs stay. The time is linear in the length of the text.
 */
export function findSecrets(text: string): Secret[] {
  return joined([
    ...knownTokens(text),
    ...labelledSecrets(text, labels),
    ...tableSecrets(text),
    ...randomSecrets(text),
  ]);
}

/** Replaces each credential with `[secret]`. Mask a text before it is split or shortened: half a key is not recognized. */
export function maskSecrets(text: string): Masked {
  return masked(text, findSecrets(text));
}

/** The same in a node, which has other work to do meanwhile. */
export async function maskSecretsInTurns(text: string, nextTurn: () => Promise<void>): Promise<Masked> {
  // The header of a table may lie further away than the margin.
  const found = [tableSecrets(text)];
  for (let start = 0; start < text.length; start += turnCharacters) {
    if (start > 0) await nextTurn();
    found.push(secretsWithin(text, start, start + turnCharacters));
  }
  return masked(text, joined(found.flat()));
}

/** A part of a text, without the secrets that it has or cuts through. The time does not depend on the rest of the text. */
export function maskedPart(text: string, start: number, end: number): string {
  return masked(text.slice(0, end), secretsWithin(text, start, end), start).text;
}

function secretsWithin(text: string, start: number, end: number): Secret[] {
  const from = Math.max(0, start - marginCharacters);
  return findSecrets(text.slice(from, end + marginCharacters))
    .map((secret) => ({ ...secret, start: secret.start + from, end: secret.end + from }))
    .filter((secret) => secret.end > start && secret.start < end);
}

function joined(found: Secret[]): Secret[] {
  const secrets: Secret[] = [];
  for (const secret of found.sort((a, b) => a.start - b.start)) {
    const last = secrets.at(-1);
    if (last === undefined || secret.start >= last.end) secrets.push(secret);
    else secrets[secrets.length - 1] = { ...last, end: Math.max(last.end, secret.end) };
  }
  return secrets;
}

function masked(text: string, secrets: readonly Secret[], from = 0): Masked {
  const before = secrets.map(({ start }, index) => text.slice(secrets[index - 1]?.end ?? from, start));
  return { text: [...before, text.slice(secrets.at(-1)?.end ?? from)].join(secretMask), count: secrets.length };
}
