import { knownTokens } from './known-tokens.js';
import { labelledSecrets } from './labelled-secrets.js';
import type { Secret } from './secret.js';

export const secretMask = '[secret]';

/**
 * The credentials in a text, in order and without overlaps. One is known by its maker's shape, or by what the text calls it.
 * Looking random is not enough, so commit hashes and UUIDs stay. The time is linear in the length of the text.
 */
export function findSecrets(text: string): Secret[] {
  const found = [...knownTokens(text), ...labelledSecrets(text)].sort((a, b) => a.start - b.start);
  const secrets: Secret[] = [];
  for (const secret of found) {
    const last = secrets.at(-1);
    if (last === undefined || secret.start >= last.end) secrets.push(secret);
    else secrets[secrets.length - 1] = { ...last, end: Math.max(last.end, secret.end) };
  }
  return secrets;
}

/** Replaces each credential with `[secret]`. Mask a text before it is split or shortened: half a key is not recognized. */
export function maskSecrets(text: string): { readonly text: string; readonly count: number } {
  const secrets = findSecrets(text);
  const before = secrets.map(({ start }, index) => text.slice(secrets[index - 1]?.end ?? 0, start));
  return { text: [...before, text.slice(secrets.at(-1)?.end ?? 0)].join(secretMask), count: secrets.length };
}
