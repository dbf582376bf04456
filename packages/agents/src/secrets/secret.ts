/** Where a credential stands in a text. */
export interface Secret {
  /** What it is, for people: `password`, `private key`, `github token`. */
  readonly kind: string;
  readonly start: number;
  readonly end: number;
}

/** The matches of a pattern with the flags `d` and `g`. Its group `value` is the secret, or else the whole match. */
export function matchesOf(
  text: string,
  kind: string,
  pattern: RegExp,
  isSecret: (value: string, match: RegExpExecArray) => boolean = () => true,
): Secret[] {
  return [...text.matchAll(pattern)].flatMap((match) => {
    const [start, end] = match.indices?.groups?.['value'] ?? [match.index, match.index + match[0].length];
    return isSecret(text.slice(start, end), match) ? [{ kind, start, end }] : [];
  });
}
