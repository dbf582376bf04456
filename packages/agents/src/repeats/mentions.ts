/** A letter or digit that continues a name. Scripts that put no space behind a foreign word do not. */
const continues = '(?![\\p{scx=Han}\\p{scx=Hiragana}\\p{scx=Katakana}\\p{sc=Hangul}\\p{sc=Thai}])[\\p{L}\\p{M}\\p{N}]';

/** Whether a text has the whole name, in any case, and not as a part of a longer one such as `my-app-backend`. */
export function mentions(text: string, name: string): boolean {
  return firstMention(text, name) >= 0;
}

/** Its index in the normalised text, or -1. */
export function firstMention(text: string, name: string): number {
  const literal = RegExp.escape(name.normalize());
  return text.normalize().search(new RegExp(`(?<!${continues}[-_]?)${literal}(?![-_]?${continues})`, 'iu'));
}
