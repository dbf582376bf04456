/** An escaped backslash, or the escape of a surrogate. `JSON.stringify` escapes only surrogates without a partner. */
const escapes = /\\(?:\\|ud[89a-f]..)/g;

/** Replaces the lone surrogates in the output of `JSON.stringify` with U+FFFD, because strict parsers refuse them. */
export function wellFormedJson(json: string): string {
  return json.includes('\\ud') ? json.replace(escapes, (found) => (found === '\\\\' ? found : '\uFFFD')) : json;
}

export const jsonOf = (value: unknown): string => wellFormedJson(JSON.stringify(value));
