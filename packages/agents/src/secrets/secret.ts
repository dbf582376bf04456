/** Where a credential stands in a text. */
export interface Secret {
  /** What it is, for people: `password`, `private key`, `github token`. */
  readonly kind: string;
  readonly start: number;
  readonly end: number;
}

/** The matches of a pattern with the flags `d` and `g` that matches no empty text. Its group `value` is the secret, or else the whole match. */
export function matchesOf(
  text: string,
  kind: string,
  pattern: RegExp,
  isSecret: (value: string, match: RegExpExecArray) => boolean = () => true,
): Secret[] {
  const secrets: Secret[] = [];
  // `matchAll` would copy the pattern, which takes longer than the search of a short text.
  pattern.lastIndex = 0;
  for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
    const [start, end] = match.indices?.groups?.['value'] ?? [match.index, match.index + match[0].length];
    if (isSecret(text.slice(start, end), match)) secrets.push({ kind, start, end });
  }
  return secrets;
}
